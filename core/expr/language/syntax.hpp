#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/expr/functions/functions.hpp"
#include "core/expr/functions/operators.hpp"
#include "core/expr/language/lexer.hpp"
#include "core/expr/regex/regex.hpp"
#include "core/expr/value.hpp"

namespace hive::expr {

constexpr std::size_t source_bytes_max = 4096;
constexpr std::size_t nesting_max = 64;

enum class node_kind : std::uint8_t {
  literal,      // `constant`
  name,         // `path`, asked of a scope
  variable,     // number `slot` of those that macros bind; `path` is its name
  select,       // the fields `path` of the first operand
  index,        // the first operand at the second
  has,          // whether the last field of the first operand, a name or select, is there
  new_list,     // of all operands
  new_map,      // of the operands: key, value, key, value
  negate,       // - and
  invert,       // ! of the first operand
  all_of,       // && of all operands
  any_of,       // || of all operands
  conditional,  // first ? second : third
  binary,       // `binary` of two operands
  call,         // `called` with all operands
  macro,        // `macro` over the first operand; the others see each element as variable number `slot`, named `path`
};

/// convert is map().
enum class macro_kind : std::uint8_t { all, exists, exists_one, filter, convert };

/// An operation of an expression with what it is about.
struct node {
  node_kind kind = node_kind::literal;
  binary_operator binary = binary_operator::equal;
  macro_kind macro = macro_kind::all;
  std::uint32_t slot = 0;
  std::uint32_t depth = 1;  // of the nodes below, with this one
  text_place place;
  std::size_t offset = 0;  // in the source
  const function* called = nullptr;
  std::shared_ptr<const regex> pattern;  // of matches() with a literal
  value constant;
  std::vector<std::string> path;
  std::vector<node> operands;
};

struct syntax_tree {
  node root;
  std::string source;
};

/// The nearest macro or function, for messages: "; did you mean 'size'?", or "".
std::string suggest_function(std::string_view name);

std::string_view name_of(macro_kind which);
std::optional<macro_kind> find_macro(std::string_view name);

/// In one way for each tree: what it writes is parsed to the same.
std::string write_expression(const node& root);

/// If the name at `offset` was cut at a '-', as steps.flip-coin is: how to write it. Else "".
std::string suggest_quoted_name(std::string_view source, std::size_t offset);

}  // namespace hive::expr
