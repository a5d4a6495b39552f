#include "core/expr/language/types.hpp"

#include <algorithm>
#include <string>
#include <vector>

namespace hive::expr {
namespace {

/// Of the same type, and such that nothing refuses it for another reason than that.
value example_of(const value& what) {
  static const value text{"1"};
  if (what.is_int()) return 1;
  if (what.is_double()) return 1.0;
  return what.is_string() ? text : what.is_list() ? value{list{}} : what;
}

bool is_number(const value& what) { return what.is_int() || what.is_double(); }

result<value> tried(const node& what, const result<value>& outcome) {
  if (!outcome) return refuse_at(what.place, outcome.failure().message);
  return example_of(*outcome);
}

/// Whether operand `i` must be a boolean.
bool is_condition(const node& what, std::size_t i) {
  if (what.kind == node_kind::macro) return i == 1 && (what.macro != macro_kind::convert || what.operands.size() == 3);
  if (what.kind == node_kind::conditional) return i == 0;
  return what.kind == node_kind::invert || what.kind == node_kind::all_of || what.kind == node_kind::any_of;
}

result<value> type_of_binary(const node& what, const std::vector<value>& both) {
  const value& left = both[0];
  const value& right = both[1];
  if (left.is_null() || right.is_null()) return what.binary <= binary_operator::in ? value{true} : value{};
  const bool is_equality = what.binary == binary_operator::equal || what.binary == binary_operator::not_equal;
  if (is_equality && left.type_name() != right.type_name() && !(is_number(left) && is_number(right)))
    return refuse_at(what.place, type_names(both) + " are never equal; convert one with int(x) or string(x)");
  budget cost;
  return tried(what, apply(what.binary, left, right, cost));
}

/// Of what goes into a list or a map: `found`, if the first operand can be one.
result<value> type_within(const node& what, const value& whole, value found) {
  if (whole.is_null() || whole.is_map() || (whole.is_list() && what.kind != node_kind::select)) return found;
  return refuse_at(what.place, std::string{whole.type_name()} +
                                   (what.kind == node_kind::select ? " has no fields" : " has no elements"));
}

result<value> type_of(const node& what, const std::vector<value>& operands, const type_lookup& types) {
  const bool are_known = std::none_of(operands.begin(), operands.end(), [](const value& one) { return one.is_null(); });
  budget cost;
  switch (what.kind) {
    case node_kind::literal:
      return example_of(what.constant);
    case node_kind::name:
      return example_of(types(what.path));
    case node_kind::variable:
      return value{};
    case node_kind::select:
    case node_kind::index:
      return type_within(what, operands[0], {});
    case node_kind::macro:
      return type_within(what, operands[0], what.macro >= macro_kind::filter ? value{list{}} : value{true});
    case node_kind::new_list:
      return value{list{}};
    case node_kind::new_map:
      return value{map{}};
    case node_kind::negate:
      return are_known ? tried(what, negate(operands[0])) : value{};
    case node_kind::call:
      return are_known ? tried(what, what.called->evaluate({*what.called, operands, cost})) : value{};
    case node_kind::binary:
      return type_of_binary(what, operands);
    case node_kind::conditional:
      return operands[1].type_name() == operands[2].type_name() ? operands[1] : value{};
    case node_kind::has:
    case node_kind::invert:
    case node_kind::all_of:
    case node_kind::any_of:
      break;
  }
  return value{true};
}

}  // namespace

result<value> find_type(const node& root, const type_lookup& types) {
  std::vector<value> operands;
  operands.reserve(root.operands.size());
  for (const node& operand : root.operands) {
    auto found = find_type(operand, types);
    if (!found) return found;
    if (is_condition(root, operands.size()) && !found->is_null() && !found->is_bool())
      return refuse_at(operand.place, "expected a boolean, found " + std::string{found->type_name()});
    operands.push_back(*std::move(found));
  }
  return type_of(root, operands, types);
}

}  // namespace hive::expr
