"""The Django project of bench/latency.py. It knows nothing of replication outside of its settings."""
