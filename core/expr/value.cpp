#include "core/expr/value.hpp"

#include <array>
#include <limits>
#include <utility>

#include "core/expr/json.hpp"

namespace hive::expr {
namespace {

/// What holds itself many times over, as [x, x] in [x, x], would count more than 64 bits.
std::uint64_t add_up_to_max(std::uint64_t left, std::uint64_t right) {
  const std::uint64_t sum = left + right;
  return sum < left ? std::numeric_limits<std::uint64_t>::max() : sum;
}

std::uint64_t bytes_of(const list& elements) {
  std::uint64_t bytes = value::bytes_of_one;
  for (const value& element : elements) bytes = add_up_to_max(bytes, element.bytes());
  return bytes;
}

std::uint64_t bytes_of(const map& members) {
  std::uint64_t bytes = value::bytes_of_one;
  for (const auto& [key, member] : members) bytes = add_up_to_max(add_up_to_max(bytes, key.size()), member.bytes());
  return bytes;
}

}  // namespace

value::value(std::string what) {
  const std::uint64_t bytes = bytes_of_one + what.size();
  what_ = std::make_shared<const counted<std::string>>(counted<std::string>{std::move(what), bytes});
}

value::value(list what) {
  const std::uint64_t bytes = bytes_of(what);
  what_ = std::make_shared<const counted<list>>(counted<list>{std::move(what), bytes});
}

value::value(map what) : value(std::move(what), {}) {}

value::value(map what, std::vector<std::string> key_order) {
  const std::uint64_t bytes = bytes_of(what);
  what_ = std::make_shared<const counted<object>>(counted<object>{{std::move(what), std::move(key_order)}, bytes});
}

value value::spelled(const value& number, std::string text, bool is_too_large) {
  const std::uint64_t bytes = bytes_of_one + text.size();
  written what{{}, std::move(text), is_too_large};
  if (number.is_int()) what.number = number.as_int();
  if (number.is_double()) what.number = number.as_double();
  value made;
  made.what_ = std::make_shared<const counted<written>>(counted<written>{std::move(what), bytes});
  return made;
}

value value::unreadable(std::string why) {
  value made;
  made.what_ = std::make_shared<const counted<reason>>(counted<reason>{{std::move(why)}, bytes_of_one});
  return made;
}

std::string_view value::spelling() const {
  const auto* const with_text = std::get_if<held<written>>(&what_);
  return with_text != nullptr ? std::string_view{(*with_text)->what.text} : std::string_view{};
}

bool value::is_too_large() const {
  const auto* const with_text = std::get_if<held<written>>(&what_);
  return with_text != nullptr && (*with_text)->what.is_too_large;
}

const std::vector<std::string>& value::key_order() const {
  return (*std::get_if<held<object>>(&what_))->what.key_order;
}

value value::member(std::string_view name) const {
  if (!is_map()) return {};
  const auto found = as_map().find(std::string{name});
  return found == as_map().end() ? value{} : found->second;
}

std::uint64_t value::bytes() const {
  if (const auto* text = std::get_if<held<std::string>>(&what_)) return (*text)->bytes;
  if (const auto* elements = std::get_if<held<list>>(&what_)) return (*elements)->bytes;
  if (const auto* members = std::get_if<held<object>>(&what_)) return (*members)->bytes;
  return bytes_of_one + spelling().size();
}

std::string_view value::type_name() const {
  static constexpr std::array<std::string_view, 8> names{"null",     "a boolean", "an integer", "a double",
                                                         "a string", "a list",    "a map",      "JSON"};
  return names[is_null() ? 0 : is_int() ? 2 : is_double() ? 3 : what_.index()];
}

std::string to_text(const value& what) {
  if (what.is_null()) return {};
  if (!what.spelling().empty()) return std::string{what.spelling()};
  return what.is_string() ? what.as_string() : write_json(what);
}

}  // namespace hive::expr
