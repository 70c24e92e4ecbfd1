"""The tables of the record and of the outbox, which earlier releases ignore."""
