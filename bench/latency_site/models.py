"""A shop. Django gives each foreign key an index and a constraint."""
from typing import ClassVar

from django.db import models


class Customer(models.Model):
    objects: ClassVar["models.Manager[Customer]"] = models.Manager()
    name: "models.CharField[str, str]" = models.CharField(max_length=50)


class Product(models.Model):
    objects: ClassVar["models.Manager[Product]"] = models.Manager()
    price: "models.IntegerField[int, int]" = models.IntegerField()


class Purchase(models.Model):
    objects: ClassVar["models.Manager[Purchase]"] = models.Manager()
    customer: "models.ForeignKey[Customer, Customer]" = models.ForeignKey(Customer, on_delete=models.CASCADE)
    address: "models.CharField[str, str]" = models.CharField(max_length=100)


class Item(models.Model):
    purchase: "models.ForeignKey[Purchase, Purchase]" = models.ForeignKey(Purchase, on_delete=models.CASCADE)
    product: "models.ForeignKey[Product, Product]" = models.ForeignKey(Product, on_delete=models.PROTECT)
    price: "models.IntegerField[int, int]" = models.IntegerField()
