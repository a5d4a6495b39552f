#include "wire/http/exchange.hpp"

#include <algorithm>
#include <cctype>
#include <exception>
#include <utility>

#include "wire/http/problem.hpp"

namespace hive::http {

std::string_view find_header(const std::vector<header>& headers, std::string_view name) {
  const auto is_same = [](char left, char right) {
    return std::tolower(static_cast<unsigned char>(left)) == std::tolower(static_cast<unsigned char>(right));
  };
  for (const auto& one : headers) {
    if (std::equal(one.name.begin(), one.name.end(), name.begin(), name.end(), is_same)) return one.value;
  }
  return {};
}

void serve(const handler& answered_by, request asked, const exchange_ptr& exchange) {
  try {
    answered_by(std::move(asked), exchange);
  } catch (const std::exception& problem) {
    exchange->answer(problem_answer(500, {errc::internal, problem.what(), {}}));
  }
}

}  // namespace hive::http
