"""Creates the tables, the customers and the products, unless they are there."""
import django
from django.core.management import call_command
from workload.schema import KEYS


def main() -> None:
    django.setup()
    from latency_site.models import Customer, Product
    call_command("migrate", run_syncdb=True)
    if not Customer.objects.exists():
        Customer.objects.bulk_create(Customer(pk=key, name=f"customer {key}") for key in range(1, KEYS + 1))
        Product.objects.bulk_create(Product(pk=key, price=key) for key in range(1, KEYS + 1))


if __name__ == "__main__":
    main()
