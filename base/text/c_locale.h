// Functions of the C library as they work in the locale "C", whatever locale the host has set (R2). Any thread.
// tests/tidy.py bans the plain calls. For letter case see base/text/ascii.h.
#pragma once

#include <string>

namespace base {

// The calling thread has the locale "C" while this object lives. Keep it around a single call. No code of the host may run meanwhile, and no
// localeconv(), whose result all threads share.
class CLocale {
 public:
  CLocale();
  ~CLocale();
  CLocale(const CLocale&) = delete;
  CLocale& operator=(const CLocale&) = delete;

 private:
  void* const former_;  // a locale_t
};

// strerror(), gai_strerror() and strsignal() in English. A translation need not be UTF-8.
std::string errno_text(int number);
std::string lookup_error_text(int rc);
std::string signal_text(int number);

// As printf() writes "%.<digits>g" and "%.<decimals>f". Both counts are at most 17.
std::string general_text(double value, int digits);
std::string fixed_text(double value, int decimals);
// strtod().
double parse_double(const char* text, char** end);

// strcasestr().
bool contains_ignoring_case(const char* text, const char* part);
// fnmatch() without flags. A range such as [a-c] goes by byte values.
bool matches_pattern(const std::string& pattern, const std::string& text);

}  // namespace base
