#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/scope.hpp"
#include "core/expr/value.hpp"

namespace hive::expr {

struct syntax_tree;

/// What is wrong with a path that an expression asks a scope for; "" if nothing is.
using reference_check = std::function<std::string(const std::vector<std::string>&)>;
/// Any value of the type that a path has where it is not null; null if that is not known before.
using type_lookup = std::function<value(const std::vector<std::string>&)>;

/// An expression of plans, filters and templates (docs/reference/expressions.md): the core of CEL without clock and
/// random source, so that the same input gives the same bytes on every machine. Immutable; copies share the tree, and
/// threads may evaluate it at the same time, each with a scope and a budget of its own.
class expression {
 public:
  /// The source has at most 4 KiB and a depth of at most 64. Errors are invalid_argument and say the column and, where
  /// it helps, the nearest valid name.
  static result<expression> parse(std::string_view source);

  /// invalid_argument: what was wrong and where, also if the scope refused; resource_exhausted: a bound was reached.
  result<value> evaluate(scope& from, budget& cost) const;

  /// The paths that it asks a scope for, each once, in the order of the source; not those of variables that macros
  /// bind.
  [[nodiscard]] std::vector<std::vector<std::string>> references() const;

  /// invalid_argument with the place of the first reference that `check` finds wrong, and how to write the name if it
  /// was cut at a '-'.
  [[nodiscard]] result<void> check_references(const reference_check& check) const;

  /// Its own type in the same way. invalid_argument with the place of the first operation that can never take its
  /// operands, or compares what can never be equal.
  [[nodiscard]] result<value> check_types(const type_lookup& types) const;

  /// Those of references() whose text can be part of the value, unless raw() marks it as code.
  [[nodiscard]] std::vector<std::vector<std::string>> text_references() const;

  /// Whether it calls the function anywhere.
  [[nodiscard]] bool calls(std::string_view function) const;
  /// Whether all of it is one call of the function.
  [[nodiscard]] bool is_call_of(std::string_view function) const;

  /// In one way for each meaning: parse(to_text()) is the same expression, if that is not longer than 4 KiB.
  [[nodiscard]] std::string to_text() const;

  /// For what parses expressions within something else.
  explicit expression(std::shared_ptr<const syntax_tree> tree) : tree_(std::move(tree)) {}

  /// Says that its value will share a word with other text, so that evaluate() tells the scope of a null.
  void mark_joined() { is_joined_ = true; }

 private:
  std::shared_ptr<const syntax_tree> tree_;
  bool is_joined_ = false;
};

}  // namespace hive::expr
