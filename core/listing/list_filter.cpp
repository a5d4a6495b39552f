#include "core/listing/list_filter.hpp"

#include <algorithm>

#include "base/text.hpp"

namespace hive::core::views {
namespace {

constexpr std::size_t wanted_text_bytes_max = 256;

}  // namespace

bool contains_text(std::string_view text, std::string_view part) {
  const auto is_same = [](char left, char right) { return to_lower(left) == to_lower(right); };
  return std::search(text.begin(), text.end(), part.begin(), part.end(), is_same) != text.end() || part.empty();
}

result<void> check_wanted_text(std::string_view part, const std::string& field) {
  if (part.size() <= wanted_text_bytes_max) return {};
  return error{errc::invalid_argument,
               "has " + std::to_string(part.size()) + " bytes; the limit is " + std::to_string(wanted_text_bytes_max),
               field};
}

}  // namespace hive::core::views
