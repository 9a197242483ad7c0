"""The one model of the site: the state of each node, and what clients get in a world.

The grade of a plan, "can lose", the rows of "if it fails now" and the next step all ask it. A wrong answer is corrected
in how a node is read (readings.py), in what a world serves (site.py), or in what an operation predicts.
"""
