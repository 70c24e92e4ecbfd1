"""Finds the loads that the recommendation is made for, and keeps the hardest of them from one analysis to the next.

A *load* is a piece of work that the operator has had to do, such as a nightly burst of 60 RayJobs. An analysis sees
only recent samples, but the recommendation must still fit that burst at noon. `sightings.py` finds the loads in the
samples, `reading.py` reads how each went, `hardest.py` decides which are kept, and `collecting.py` joins these parts.
"""
