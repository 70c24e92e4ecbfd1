"""The record: what the service keeps about each operator's delay, its incidents, and the times that were observed.

The service reads each operator's source at short intervals. `follower` turns each reading into an entry of the record,
and `advisor.service.store` saves that entry. Pages, metrics and notices all read the record, so they agree. The slower
periodic analysis adds causes and actions to the recorded incidents, but neither opens nor closes an incident.
"""
