// Takes long to compile: it instantiates the whole regex library twice.
#include <regex>

bool narrow(const char *pattern, const char *text) { return std::regex_search(text, std::regex(pattern)); }

bool wide(const wchar_t *pattern, const wchar_t *text) { return std::regex_search(text, std::wregex(pattern)); }
