#include "wire/http/exchange.hpp"

#include <algorithm>
#include <cctype>
#include <exception>
#include <utility>

#include "wire/http/problem.hpp"

namespace hive::http {

bool equals_in_any_case(std::string_view left, std::string_view right) {
  return std::equal(left.begin(), left.end(), right.begin(), right.end(),
                    [](unsigned char one, unsigned char other) { return std::tolower(one) == std::tolower(other); });
}

std::string_view find_header(const std::vector<header>& headers, std::string_view name) {
  for (const auto& one : headers) {
    if (equals_in_any_case(one.name, name)) return one.value;
  }
  return {};
}

std::size_t request::count_headers(std::string_view name) const {
  return static_cast<std::size_t>(std::count_if(
      headers.begin(), headers.end(), [&](const http::header& one) { return equals_in_any_case(one.name, name); }));
}

void serve(const handler& answered_by, request asked, const exchange_ptr& exchange) {
  try {
    answered_by(std::move(asked), exchange);
  } catch (const std::exception& problem) {
    exchange->answer(problem_answer(500, {errc::internal, problem.what(), {}}));
  }
}

}  // namespace hive::http
