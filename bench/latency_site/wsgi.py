"""A worker imports the view and connects before it reports, so that no measured request pays for that."""
import importlib

from django.core.wsgi import get_wsgi_application
from django.db import connection

application = get_wsgi_application()
importlib.import_module("latency_site.urls")
connection.ensure_connection()
print("worker is ready", flush=True)
