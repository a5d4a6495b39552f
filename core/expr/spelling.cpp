#include "core/expr/spelling.hpp"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

#include "core/expr/notation/characters.hpp"
#include "core/expr/notation/json_scanner.hpp"
#include "core/expr/notation/number_text.hpp"

namespace hive::expr {
namespace {

bool are_digits(std::string_view text) { return std::all_of(text.begin(), text.end(), is_digit); }

std::string_view without_sign(std::string_view text) {
  return text.substr(text.starts_with('+') || text.starts_with('-') ? 1 : 0);
}

bool is_decimal_number(std::string_view text) {
  text = without_sign(text);
  if (const std::size_t mark = text.find_first_of("eE"); mark != std::string_view::npos) {
    const std::string_view exponent = without_sign(text.substr(mark + 1));
    if (exponent.empty() || !are_digits(exponent)) return false;
    text = text.substr(0, mark);
  }
  const std::size_t point = std::min(text.find('.'), text.size());
  return !text.empty() && text != "." && are_digits(text.substr(0, point)) &&
         are_digits(text.substr(std::min(point + 1, text.size())));
}

}  // namespace

std::optional<value> read_number(std::string_view text) {
  if (!is_decimal_number(text)) return std::nullopt;
  const std::string_view number = text.substr(text.starts_with('+') ? 1 : 0);
  if (const auto whole = read_integer(number))
    return std::to_string(*whole) == text ? value{*whole} : value::spelled(*whole, std::string{text});
  const auto real = read_double(number);
  if (real && !are_digits(without_sign(text)))
    return double_text(*real) == text ? value{*real} : value::spelled(*real, std::string{text});
  constexpr double largest = std::numeric_limits<double>::max();
  return value::spelled(real.value_or(text.starts_with('-') ? -largest : largest), std::string{text}, true);
}

bool is_json_number(std::string_view text) {
  if (text.empty()) return false;
  json_scanner scanner{text};
  return scanner.number() && scanner.offset() == text.size();
}

bool has_spelled_number(const value& what) {
  if (what.is_list()) return std::any_of(what.as_list().begin(), what.as_list().end(), has_spelled_number);
  if (!what.is_map()) return !what.spelling().empty();
  return std::any_of(what.as_map().begin(), what.as_map().end(),
                     [](const auto& member) { return has_spelled_number(member.second); });
}

bool spellings::add(std::string_view text) {
  const auto number = read_number(text);
  if (!number) return false;
  if (number->is_int()) integers_.emplace(number->as_int(), *number);
  // A parameter of type number holds a double, also if it was given as an integer.
  const double real = number->is_int() ? static_cast<double>(number->as_int()) : number->as_double();
  doubles_.emplace(real, value::spelled(real, std::string{text}, number->is_too_large()));
  return true;
}

value spellings::applied_to(const value& what) const {
  if (doubles_.empty()) return what;
  if (what.is_int() && integers_.contains(what.as_int())) return integers_.at(what.as_int());
  if (what.is_double() && doubles_.contains(what.as_double())) return doubles_.at(what.as_double());
  if (what.is_list()) {
    list elements;
    for (const value& element : what.as_list()) elements.push_back(applied_to(element));
    return value{std::move(elements)};
  }
  if (!what.is_map()) return what;
  map members;
  for (const auto& [key, member] : what.as_map()) members.emplace(key, applied_to(member));
  return value{std::move(members), what.key_order()};
}

}  // namespace hive::expr
