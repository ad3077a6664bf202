"""The views. `look` reads two rows. `buy` reads them too, saves two models with foreign keys, and commits. `browse` runs ten queries."""
from django.db import Error, transaction
from django.http import HttpRequest, HttpResponse
from django.urls import path
from workload.schema import KEYS

from latency_site.models import Customer, Item, Product, Purchase

PRODUCTS_SHOWN = 8


def look(request: HttpRequest) -> HttpResponse:
    key = int(request.body)
    return HttpResponse(f"{Customer.objects.get(pk=key).name} would pay {Product.objects.get(pk=key).price}")


def browse(request: HttpRequest) -> HttpResponse:
    key = int(request.body)
    customer = Customer.objects.get(pk=key)
    purchases = Purchase.objects.filter(customer=customer).count()
    prices = [Product.objects.get(pk=key * place % KEYS + 1).price for place in range(1, PRODUCTS_SHOWN + 1)]
    return HttpResponse(f"{customer.name} has {purchases} purchases, and sees the prices {prices}")


def buy(request: HttpRequest) -> HttpResponse:
    key = int(request.body)
    try:
        with transaction.atomic():
            customer, product = Customer.objects.get(pk=key), Product.objects.get(pk=key)
            purchase = Purchase(customer=customer, address=f"the address of {customer.name}")
            purchase.save()
            Item(purchase=purchase, product=product, price=product.price).save()
    except Error as error:  # for load_http.cc, which counts the messages
        return HttpResponse(str(error), status=409 if "database is locked" in str(error) else 500)
    return HttpResponse("done")


urlpatterns = [path("look", look), path("browse", browse), path("buy", buy)]
