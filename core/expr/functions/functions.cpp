#include "core/expr/functions/functions.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <utility>

#include "core/expr/counts.hpp"
#include "core/expr/functions/operators.hpp"
#include "core/expr/notation/characters.hpp"
#include "core/expr/notation/number_text.hpp"

namespace hive::expr {
namespace {

result<value> evaluate_size(const function_call& call) {
  const value& what = call[0];
  if (what.is_list()) return value{static_cast<std::int64_t>(what.as_list().size())};
  if (what.is_map()) return value{static_cast<std::int64_t>(what.as_map().size())};
  if (!what.is_string()) return refuse_arguments(call);
  if (!call.cost.spend_bytes(what.as_string().size())) return out_of_work(call.cost);
  return value{static_cast<std::int64_t>(count_code_points(what.as_string()))};
}

result<value> evaluate_int(const function_call& call) {
  const value& what = call[0];
  if (what.is_int()) return value{what.as_int()};
  if (what.is_double()) {
    constexpr double beyond = 9223372036854775808.0;  // 2^63; CEL refuses -2^63 too, which a rounded number can be
    const double whole = std::trunc(what.as_double());
    if (std::abs(whole) >= beyond) return refuse("int(): the number does not fit 64 bits");
    return value{static_cast<std::int64_t>(whole)};
  }
  if (!what.is_string()) return refuse_arguments(call);
  if (!call.cost.spend_bytes(what.as_string().size())) return out_of_work(call.cost);
  if (const auto number = read_integer(what.as_string())) return value{*number};
  return refuse("int(): the string is not a 64-bit integer");
}

result<value> evaluate_double(const function_call& call) {
  const value& what = call[0];
  if (what.is_too_large() && std::abs(what.as_double()) == std::numeric_limits<double>::max())
    return refuse("double(): the number is beyond the range of a double");
  if (what.is_double()) return value{what.as_double()};
  if (what.is_int()) return value{static_cast<double>(what.as_int())};
  if (!what.is_string()) return refuse_arguments(call);
  if (!call.cost.spend_bytes(what.as_string().size())) return out_of_work(call.cost);
  if (const auto number = read_double(what.as_string())) return value{*number};
  return refuse("double(): the string is not a finite number");
}

result<value> evaluate_string(const function_call& call) {
  if (call[0].is_string()) return call[0];
  if (!pay_for_text(call[0], call.cost)) return out_of_work(call.cost);
  return produced(to_text(call[0]), call.cost);
}

/// Takes the strings that CEL takes.
result<value> evaluate_bool(const function_call& call) {
  if (call[0].is_bool()) return call[0];
  if (!call[0].is_string()) return refuse_arguments(call);
  const std::string& text = call[0].as_string();
  if (text == "true" || text == "True" || text == "TRUE" || text == "t" || text == "T" || text == "1")
    return value{true};
  if (text == "false" || text == "False" || text == "FALSE" || text == "f" || text == "F" || text == "0")
    return value{false};
  return refuse("bool(): the string is neither true nor false");
}

/// Only marks its argument as shell code; see expression::text_references().
result<value> evaluate_raw(const function_call& call) { return call[0]; }

result<value> evaluate_first(const function_call& call) {
  if (!call[0].is_list()) return refuse_arguments(call);
  const list& elements = call[0].as_list();
  return elements.empty() ? value{} : elements.front();
}

result<value> evaluate_last(const function_call& call) {
  if (!call[0].is_list()) return refuse_arguments(call);
  const list& elements = call[0].as_list();
  return elements.empty() ? value{} : elements.back();
}

/// Adds the elements of `elements`, those of lists among them in their place, down to `depth`. False: no work left.
/// Recursion ends where the lists do.
bool flatten(const list& elements, std::int64_t depth, list& out, budget& cost) {
  if (!cost.spend(elements.size())) return false;
  for (const value& element : elements) {
    if (!element.is_list() || depth == 0) {
      out.push_back(element);
    } else if (!flatten(element.as_list(), depth - 1, out, cost)) {
      return false;
    }
  }
  return true;
}

result<value> evaluate_flatten(const function_call& call) {
  const bool has_depth = call.arguments.size() > 1;
  if (!call[0].is_list() || (has_depth && !call[1].is_int())) return refuse_arguments(call);
  const std::int64_t depth = has_depth ? call[1].as_int() : 1;
  if (depth < 0) return refuse("flatten(): the depth is negative");
  list out;
  if (!flatten(call[0].as_list(), depth, out, call.cost)) return out_of_work(call.cost);
  return value{std::move(out)};
}

result<value> evaluate_range(const function_call& call) {
  const value asked = as_count(call[0]);
  if (!asked.is_int()) return refuse_arguments(call);
  const std::int64_t end = std::max<std::int64_t>(0, asked.as_int());
  const auto count = static_cast<std::uint64_t>(end);
  if (!call.cost.spend(count)) return out_of_work(call.cost);
  if (!call.cost.has_room(count * value::bytes_of_one)) return out_of_room(call.cost);
  list numbers;
  numbers.reserve(count);
  for (std::int64_t i = 0; i < end; ++i) numbers.emplace_back(i);
  return value{std::move(numbers)};
}

constexpr std::array<function, 23> functions{{
    {"size", "size(TEXT, LIST or MAP)", 1, 1, false, evaluate_size},
    {"int", "int(NUMBER or TEXT)", 1, 1, false, evaluate_int},
    {"double", "double(NUMBER or TEXT)", 1, 1, false, evaluate_double},
    {"string", "string(VALUE)", 1, 1, false, evaluate_string},
    {"quote", "quote(VALUE)", 1, 1, false, evaluate_quote},
    {"range", "range(COUNT)", 1, 1, false, evaluate_range},
    {"matches", "TEXT.matches(REGULAR_EXPRESSION)", 2, 2, true, evaluate_matches},
    {"startsWith", "TEXT.startsWith(BEGINNING)", 2, 2, true, evaluate_starts_with},
    {"endsWith", "TEXT.endsWith(END)", 2, 2, true, evaluate_ends_with},
    {"contains", "TEXT.contains(PART), and of a list: ELEMENT in LIST", 2, 2, true, evaluate_contains},
    {"lowerAscii", "TEXT.lowerAscii()", 1, 1, true, evaluate_lower_ascii},
    {"upperAscii", "TEXT.upperAscii()", 1, 1, true, evaluate_upper_ascii},
    {"split", "TEXT.split(SEPARATOR) or TEXT.split(SEPARATOR, PARTS_MAX)", 2, 3, true, evaluate_split},
    {"join", "LIST.join() or LIST.join(SEPARATOR)", 1, 2, true, evaluate_join},
    {"first", "LIST.first()", 1, 1, true, evaluate_first},
    {"last", "LIST.last()", 1, 1, true, evaluate_last},
    {"flatten", "LIST.flatten() or LIST.flatten(DEPTH)", 1, 2, true, evaluate_flatten},
    {"bool", "bool(TEXT or BOOLEAN)", 1, 1, false, evaluate_bool},
    {"raw", "raw(VALUE)", 1, 1, false, evaluate_raw},
    {"trim", "TEXT.trim()", 1, 1, true, evaluate_trim},
    {"replace", "TEXT.replace(OLD, NEW) or TEXT.replace(OLD, NEW, COUNT)", 3, 4, true, evaluate_replace},
    {"substring", "TEXT.substring(START) or TEXT.substring(START, END)", 2, 3, true, evaluate_substring},
    {"indexOf", "TEXT.indexOf(PART) or TEXT.indexOf(PART, START)", 2, 3, true, evaluate_index_of},
}};

}  // namespace

const function* find_function(std::string_view name) {
  for (const function& known : functions) {
    if (known.name == name) return &known;
  }
  return nullptr;
}

std::vector<std::string> function_names() {
  std::vector<std::string> names;
  names.reserve(functions.size());
  for (const function& known : functions) names.emplace_back(known.name);
  return names;
}

error refuse_arguments(const function_call& call) {
  return refuse(std::string{call.which.name} + "() does not take " + type_names(call.arguments) +
                "; usage: " + std::string{call.which.usage});
}

bool pay_for_text(const value& what, budget& cost) { return what.is_string() || cost.spend_bytes(what.bytes()); }

result<value> produced(std::string text, budget& cost) {
  if (!cost.spend_bytes(text.size())) return out_of_work(cost);
  if (!cost.has_room(text.size())) return out_of_room(cost);
  return value{std::move(text)};
}

}  // namespace hive::expr
