#include "core/expr/functions/operators.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <compare>
#include <limits>
#include <optional>
#include <string>
#include <utility>

namespace hive::expr {
namespace {

error refuse_types(binary_operator which, const value& left, const value& right) {
  const std::array both{left, right};
  std::string message = "'" + std::string{symbol_of(which)} + "' does not take " + type_names(both);
  const bool is_mixed = (left.is_int() && right.is_double()) || (left.is_double() && right.is_int());
  if (is_mixed) message += "; convert the integer with double(x)";
  const bool is_text = which == binary_operator::add && left.is_string() != right.is_string();
  if (is_text) message += "; convert the other operand with string(x)";
  return refuse(std::move(message));
}

/// By exact value: 2^53 + 1 is greater than 2^53 as a double, though it would round to it.
std::strong_ordering compare_numbers(std::int64_t left, double right) {
  constexpr double beyond = 9223372036854775808.0;  // 2^63
  if (right >= beyond) return std::strong_ordering::less;
  if (right < -beyond) return std::strong_ordering::greater;
  const double whole = std::trunc(right);
  const auto order = left <=> static_cast<std::int64_t>(whole);
  if (order != std::strong_ordering::equal || whole == right) return order;
  return right > whole ? std::strong_ordering::less : std::strong_ordering::greater;
}

error refuse_too_large() {
  return refuse(
      "the number is too large for exact arithmetic; round it with double(x), or make it text with string(x)");
}

std::strong_ordering compare_doubles(double left, double right) {
  if (left == right) return std::strong_ordering::equal;
  return left < right ? std::strong_ordering::less : std::strong_ordering::greater;
}

/// The digits of an integer of any size, without sign and leading zeros; nothing for any other value.
std::optional<std::string> integer_digits(const value& what) {
  if (!what.is_int() && !what.is_too_large()) return {};
  const std::string text = to_text(what);
  if (text.find_first_of(".eE") != std::string::npos) return {};
  return text.substr(std::min(text.find_first_not_of("+-0"), text.size()));
}

/// Long identifiers often differ only in digits that a double lacks.
std::optional<std::strong_ordering> compare_large_numbers(const value& left, const value& right) {
  const auto is_negative = [](const value& what) { return what.is_int() ? what.as_int() < 0 : what.as_double() < 0; };
  const auto one = integer_digits(left);
  const auto other = integer_digits(right);
  if (one && other && is_negative(left) == is_negative(right)) {
    const auto order = one->size() != other->size() ? one->size() <=> other->size() : *one <=> *other;
    return is_negative(left) ? 0 <=> order : order;
  }
  const bool are_alike = left.is_too_large() && right.is_too_large() && left.as_double() == right.as_double();
  return are_alike ? std::optional{left.spelling() <=> right.spelling()} : std::nullopt;
}

/// Of two numbers; nothing if one is none.
std::optional<std::strong_ordering> compare_numbers(const value& left, const value& right) {
  if (left.is_too_large() || right.is_too_large()) {
    if (const auto order = compare_large_numbers(left, right)) return order;
  }
  if (left.is_int() && right.is_int()) return left.as_int() <=> right.as_int();
  if (left.is_int() && right.is_double()) return compare_numbers(left.as_int(), right.as_double());
  if (left.is_double() && right.is_int()) return 0 <=> compare_numbers(right.as_int(), left.as_double());
  if (left.is_double() && right.is_double()) return compare_doubles(left.as_double(), right.as_double());
  return {};
}

/// std::string compares bytes as unsigned, which for UTF-8 is also the order of code points.
result<std::strong_ordering> compare(binary_operator which, const value& left, const value& right, budget& cost) {
  if (!cost.spend_bytes(left.spelling().size() + right.spelling().size())) return out_of_work(cost);
  if (const auto order = compare_numbers(left, right)) return *order;
  if (left.is_bool() && right.is_bool()) return left.as_bool() <=> right.as_bool();
  if (!left.is_string() || !right.is_string()) return refuse_types(which, left, right);
  if (!cost.spend_bytes(std::min(left.as_string().size(), right.as_string().size()))) return out_of_work(cost);
  return left.as_string() <=> right.as_string();
}

result<value> order(binary_operator which, const value& left, const value& right, budget& cost) {
  const auto order = compare(which, left, right, cost);
  if (!order) return order.failure();
  switch (which) {
    case binary_operator::less:
      return value{*order < 0};
    case binary_operator::less_or_equal:
      return value{*order <= 0};
    case binary_operator::greater:
      return value{*order > 0};
    default:
      return value{*order >= 0};
  }
}

result<value> is_in(const value& wanted, const value& where, budget& cost) {
  if (where.is_map()) {
    if (!wanted.is_string()) return value{false};
    if (!cost.spend_bytes(wanted.as_string().size())) return out_of_work(cost);
    return value{where.as_map().contains(wanted.as_string())};
  }
  if (!where.is_list()) return refuse_types(binary_operator::in, wanted, where);
  for (const value& element : where.as_list()) {
    const auto is_same = is_equal(wanted, element, cost);
    if (!is_same) return is_same.failure();
    if (*is_same) return value{true};
  }
  return value{false};
}

result<value> calculate(binary_operator which, std::int64_t left, std::int64_t right) {
  std::int64_t number = 0;
  bool is_beyond = false;
  switch (which) {
    case binary_operator::add:
      is_beyond = __builtin_add_overflow(left, right, &number);
      break;
    case binary_operator::subtract:
      is_beyond = __builtin_sub_overflow(left, right, &number);
      break;
    case binary_operator::multiply:
      is_beyond = __builtin_mul_overflow(left, right, &number);
      break;
    default:
      if (right == 0) return refuse(which == binary_operator::divide ? "division by zero" : "modulo by zero");
      is_beyond = left == std::numeric_limits<std::int64_t>::min() && right == -1;
      if (!is_beyond) number = which == binary_operator::divide ? left / right : left % right;
  }
  if (is_beyond) return refuse("the result of '" + std::string{symbol_of(which)} + "' does not fit 64 bits");
  return value{number};
}

result<value> calculate(binary_operator which, double left, double right) {
  double number = 0;
  switch (which) {
    case binary_operator::add:
      number = left + right;
      break;
    case binary_operator::subtract:
      number = left - right;
      break;
    case binary_operator::multiply:
      number = left * right;
      break;
    default:
      number = left / right;
  }
  if (!std::isfinite(number))
    return refuse("the result of '" + std::string{symbol_of(which)} + "' is not a finite number");
  return value{number};
}

result<value> join(const value& left, const value& right, budget& cost) {
  if (!cost.has_room(left.bytes() + right.bytes())) return out_of_room(cost);
  if (left.is_string()) {
    if (!cost.spend_bytes(left.as_string().size() + right.as_string().size())) return out_of_work(cost);
    return value{left.as_string() + right.as_string()};
  }
  if (!cost.spend(left.as_list().size() + right.as_list().size())) return out_of_work(cost);
  list both = left.as_list();
  both.insert(both.end(), right.as_list().begin(), right.as_list().end());
  return value{std::move(both)};
}

result<bool> is_equal_list(const list& left, const list& right, budget& cost) {
  if (left.size() != right.size()) return false;
  for (std::size_t i = 0; i < left.size(); ++i) {
    auto is_same = is_equal(left[i], right[i], cost);
    if (!is_same || !*is_same) return is_same;
  }
  return true;
}

result<bool> is_equal_map(const map& left, const map& right, budget& cost) {
  if (left.size() != right.size()) return false;
  for (auto one = left.begin(), other = right.begin(); one != left.end(); ++one, ++other) {
    if (one->first != other->first) return false;
    auto is_same = is_equal(one->second, other->second, cost);
    if (!is_same || !*is_same) return is_same;
  }
  return true;
}

}  // namespace

std::string_view symbol_of(binary_operator which) {
  static constexpr std::array<std::string_view, 12> symbols{
      "<", "<=", ">", ">=", "==", "!=", "in", "+", "-", "*", "/", "%"};
  return symbols[static_cast<std::size_t>(which)];
}

std::string type_names(std::span<const value> values) {
  std::string names;
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (i > 0) names += i + 1 == values.size() ? " and " : ", ";
    names += values[i].type_name();
  }
  return names;
}

result<bool> is_equal(const value& left, const value& right, budget& cost) {
  if (!cost.spend(1) || !cost.spend_bytes(left.spelling().size() + right.spelling().size())) return out_of_work(cost);
  if (const auto order = compare_numbers(left, right)) return *order == 0;
  if (left.is_null() && right.is_null()) return true;
  if (left.is_bool() && right.is_bool()) return left.as_bool() == right.as_bool();
  if (left.is_list() && right.is_list()) return is_equal_list(left.as_list(), right.as_list(), cost);
  if (left.is_map() && right.is_map()) return is_equal_map(left.as_map(), right.as_map(), cost);
  if (!left.is_string() || !right.is_string() || left.as_string().size() != right.as_string().size()) return false;
  if (!cost.spend_bytes(left.as_string().size())) return out_of_work(cost);
  return left.as_string() == right.as_string();
}

result<value> negate(const value& what) {
  if (what.is_too_large()) return refuse_too_large();
  if (what.is_double()) return value{-what.as_double()};
  if (!what.is_int()) return refuse("'-' does not take " + std::string{what.type_name()});
  return calculate(binary_operator::subtract, std::int64_t{0}, what.as_int());
}

result<value> apply(binary_operator which, const value& left, const value& right, budget& cost) {
  if (which <= binary_operator::greater_or_equal) return order(which, left, right, cost);
  if (which == binary_operator::in) return is_in(left, right, cost);
  if (which <= binary_operator::not_equal) {
    const auto is_same = is_equal(left, right, cost);
    if (!is_same) return is_same.failure();
    return value{*is_same == (which == binary_operator::equal)};
  }
  if (left.is_too_large() || right.is_too_large()) return refuse_too_large();
  if (left.is_int() && right.is_int()) return calculate(which, left.as_int(), right.as_int());
  const bool has_remainder = which == binary_operator::remainder;
  if (left.is_double() && right.is_double() && !has_remainder) {
    return calculate(which, left.as_double(), right.as_double());
  }
  const bool are_joined = (left.is_string() && right.is_string()) || (left.is_list() && right.is_list());
  if (which == binary_operator::add && are_joined) return join(left, right, cost);
  return refuse_types(which, left, right);
}

}  // namespace hive::expr
