#include <algorithm>
#include <cctype>
#include <new>

#include "base/json_scanner.hpp"
#include "base/utf8.hpp"
#include "client/values.hpp"

namespace hive {
namespace {

constexpr std::string_view after_path = ": ";

}  // namespace

bad_value::bad_value(std::string_view path, std::string_view problem)
    : invalid_argument(std::string{path}.append(path.empty() ? "" : after_path).append(problem)),
      path_size_(path.size()) {}

std::string_view bad_value::path() const noexcept { return {what(), path_size_}; }

std::string_view bad_value::problem() const noexcept {
  return what() + (path_size_ == 0 ? 0 : path_size_ + after_path.size());
}

void detail::refuse(std::string_view problem) { throw bad_value{"", problem}; }

void detail::rethrow_in(std::string_view path) {
  try {
    throw;
  } catch (const bad_value& inner) {
    throw bad_value{std::string{path}.append(inner.path()), inner.problem()};
  }
}

void detail::rethrow_in_member(std::string_view name) {
  constexpr std::size_t shown_bytes_max = 64;
  const auto is_plain = [](unsigned char letter) { return std::isalnum(letter) != 0 || letter == '_'; };
  const std::string shown = as_utf8(std::string{cut_utf8(name, shown_bytes_max)});
  if (!shown.empty() && std::all_of(shown.begin(), shown.end(), is_plain)) rethrow_in("." + shown);
  std::string quoted = "[";
  append_json_string(shown, quoted);
  rethrow_in(quoted + "]");
}

void detail::rethrow_in_item(std::size_t index) { rethrow_in("[" + std::to_string(index) + "]"); }

void detail::rethrow_from_codec() {
  try {
    throw;
  } catch (const std::bad_alloc&) {
    throw;  // It says nothing about the value, so the task may be retried.
  } catch (const std::exception& cause) {
    refuse(cause.what());
  }
}

}  // namespace hive
