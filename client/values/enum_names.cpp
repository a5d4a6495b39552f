#include "base/utf8.hpp"
#include "client/values.hpp"

namespace hive::detail {

// GCC ends with "Values = {color::red, (color)1}]", and clang with "Values = <color::red, 1>]". The name of the enum
// can have commas of its own, between brackets.
enum_names::enum_names(std::string_view spelling, std::int64_t first) {
  constexpr std::string_view list_start = "Values = ";
  const std::string_view list = spelling.substr(spelling.rfind(list_start) + list_start.size());
  std::int64_t value = first;
  std::size_t depth = 0;
  for (std::size_t at = 0; at < list.size() && (at == 0 || depth > 0); ++at) {
    if (std::string_view{"<({"}.find(list[at]) != std::string_view::npos) ++depth;
    if (std::string_view{">)}"}.find(list[at]) != std::string_view::npos) --depth;
    if (depth > 1 || (depth == 1 && list[at] != ',')) continue;
    const std::string_view name = last_identifier(list.substr(0, at));
    if (name.find_first_of("-0123456789") != 0) names_.emplace_back(value, name);
    ++value;
  }
}

std::string_view enum_names::name_of(std::int64_t value) const {
  for (const auto& [named, name] : names_) {
    if (named == value) return name;
  }
  refuse("the enum has no name for " + std::to_string(value) +
         "; for flags, or values outside -128 to 255, specialize hive::codec");
}

std::int64_t enum_names::value_of(std::string_view name) const {
  for (const auto& [value, known] : names_) {
    if (known == name) return value;
  }
  constexpr std::size_t shown_bytes_max = 64;
  std::string choices;
  for (const auto& [value, known] : names_) choices.append(known).append(", ");
  if (choices.empty()) refuse("the enum has no values from -128 to 255; specialize hive::codec");
  refuse("must be one of " + choices + "got " + encode(cut_utf8(name, shown_bytes_max)));
}

}  // namespace hive::detail
