// See c_locale.h.
#include "base/text/c_locale.h"

#include <fnmatch.h>
#include <netdb.h>

#include <array>
#include <charconv>
#include <clocale>
#include <cstdlib>
#include <cstring>
#include <system_error>

#include "base/check.h"

namespace base {
namespace {

// The C library returns its built-in object. So the call cannot fail, and there is nothing to free.
locale_t built_in_locale() { return ::newlocale(LC_ALL_MASK, "C", nullptr); }

std::string double_text(double value, std::chars_format format, int precision) {
  std::array<char, 328> text{};  // a sign, 309 digits, a point and 17 decimals
  const auto written = std::to_chars(text.data(), text.data() + text.size(), value, format, precision);
  CHECK(written.ec == std::errc());
  return {text.data(), written.ptr};
}

}  // namespace

CLocale::CLocale() : former_(::uselocale(built_in_locale())) {}
CLocale::~CLocale() { ::uselocale(static_cast<locale_t>(former_)); }

std::string errno_text(int number) { return ::strerror_l(number, built_in_locale()); }

std::string lookup_error_text(int rc) {
  const CLocale locale;
  return ::gai_strerror(rc);
}

std::string signal_text(int number) {
  const CLocale locale;
  return ::strsignal(number);
}

std::string general_text(double value, int digits) { return double_text(value, std::chars_format::general, digits); }
std::string fixed_text(double value, int decimals) { return double_text(value, std::chars_format::fixed, decimals); }
double parse_double(const char* text, char** end) { return ::strtod_l(text, end, built_in_locale()); }

bool contains_ignoring_case(const char* text, const char* part) {
  const CLocale locale;
  return ::strcasestr(text, part) != nullptr;
}

bool matches_pattern(const std::string& pattern, const std::string& text) {
  const CLocale locale;
  return ::fnmatch(pattern.c_str(), text.c_str(), 0) == 0;
}

}  // namespace base
