"""The wheel has compiled libraries, but none of its own: one wheel is for every Python 3 of a platform."""
from setuptools import Distribution, setup

try:
    from setuptools.command.bdist_wheel import bdist_wheel
except ImportError:
    from wheel.bdist_wheel import bdist_wheel


class Wheel(bdist_wheel):
    def get_tag(self):
        return "py3", "none", super().get_tag()[2].replace("linux", "manylinux_2_36", 1)  # pip refuses it where glibc is older


class Compiled(Distribution):
    def has_ext_modules(self):
        return True


setup(cmdclass={"bdist_wheel": Wheel}, distclass=Compiled)
