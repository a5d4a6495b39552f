#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/regex/regex.hpp"
#include "core/expr/value.hpp"

namespace hive::expr {

struct function_call;

/// A function of the language. It can be called as f(x, y) and as x.f(y).
struct function {
  std::string_view name;
  std::string_view usage;         // as messages show it: "TEXT.split(SEPARATOR, PARTS_MAX)"
  std::size_t arguments_min = 0;  // with the value that it is called on
  std::size_t arguments_max = 0;
  bool is_method = false;  // how a canonical text writes it
  result<value> (*evaluate)(const function_call& call) = nullptr;
};

struct function_call {
  const function& which;
  std::span<const value> arguments;  // as many as the function takes
  budget& cost;
  const regex* pattern = nullptr;  // of matches(), if it was known before

  [[nodiscard]] const value& operator[](std::size_t index) const { return arguments[index]; }
};

/// Null if there is none of that name.
const function* find_function(std::string_view name);

std::vector<std::string> function_names();

/// invalid_argument: the arguments are of types that the function does not take.
error refuse_arguments(const function_call& call);

/// Before to_text(): takes the cost of visiting all that is in a value. False if there is no work left.
[[nodiscard]] bool pay_for_text(const value& what, budget& cost);

/// What has been made, with its cost taken; resource_exhausted if there is no room or work left for it.
result<value> produced(std::string text, budget& cost);

/// The position of `wanted` in `text`, from `from` on, in linear time.
std::size_t find_text(std::string_view text, std::string_view wanted, std::size_t from);

// Functions of texts; the others stand beside the table.
result<value> evaluate_matches(const function_call& call);
result<value> evaluate_starts_with(const function_call& call);
result<value> evaluate_ends_with(const function_call& call);
result<value> evaluate_contains(const function_call& call);
result<value> evaluate_lower_ascii(const function_call& call);
result<value> evaluate_upper_ascii(const function_call& call);
result<value> evaluate_split(const function_call& call);
result<value> evaluate_join(const function_call& call);
result<value> evaluate_quote(const function_call& call);
result<value> evaluate_trim(const function_call& call);
result<value> evaluate_replace(const function_call& call);
result<value> evaluate_substring(const function_call& call);
result<value> evaluate_index_of(const function_call& call);

}  // namespace hive::expr
