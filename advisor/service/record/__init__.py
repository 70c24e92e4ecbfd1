"""The record of each operator: its delay, its incidents, and the times that were observed."""
