"""make bench W=breadth: how the CPU time of each command, HTTP route and request grows.

table.py has the rows, scenes.py what they work on, steps.py the kinds of work, and run.py the measurement.
"""
