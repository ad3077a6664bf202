"""The tables of scaling.py."""
