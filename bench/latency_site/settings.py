"""As docs/guides/python.md says. LATENCY_SITE is JSON: the database, and for libhiqlite the extension and the node's configuration."""
import json
import os
import sqlite3

site = json.loads(os.environ["LATENCY_SITE"])
if "extension" in site:
    boot = sqlite3.connect(":memory:")
    boot.enable_load_extension(True)
    boot.load_extension(site["extension"])
    boot.execute("SELECT hql_start(?)", (site["config"],))
    boot.execute("SELECT hql_barrier()")  # another node has just created the tables

# Without CONN_MAX_AGE each request would start a PostgreSQL process.
DATABASES = {"default": {**site["database"], "CONN_MAX_AGE": None}}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["latency_site"]
MIDDLEWARE = ["django.middleware.security.SecurityMiddleware", "django.middleware.common.CommonMiddleware"]
ROOT_URLCONF = "latency_site.urls"
ALLOWED_HOSTS = ["127.0.0.1"]
SECRET_KEY = os.urandom(32).hex()
