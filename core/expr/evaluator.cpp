#include "core/expr/evaluator.hpp"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "base/nearest_name.hpp"
#include "base/utf8.hpp"
#include "core/expr/json.hpp"

namespace hive::expr {
namespace {

error refuse(std::string what) { return {errc::invalid_argument, std::move(what), {}}; }

/// A name in a message.
std::string shown(std::string_view name) { return "'" + std::string{cut_utf8(name, 64)} + "'"; }

/// Only among few names, and if there is work left for it: the comparison takes the product of their lengths.
std::string suggest_field(std::string_view wanted, const map& members, budget& cost) {
  constexpr std::size_t names_max = 32;
  constexpr std::size_t bytes_max = 32;
  if (members.size() > names_max || wanted.size() > bytes_max) return {};
  std::vector<std::string> names;
  std::uint64_t compared = 0;
  for (const auto& [name, member] : members) {
    if (name.size() > bytes_max) continue;
    names.push_back(name);
    compared += name.size() * wanted.size();
  }
  return cost.spend_bytes(compared) ? did_you_mean(wanted, names) : std::string{};
}

result<value> select_field(const value& from, const std::string& field, budget& cost) {
  if (!from.is_map()) return refuse(std::string{from.type_name()} + " has no field " + shown(field));
  if (!cost.spend_bytes(field.size())) return out_of_work(cost);
  const auto found = from.as_map().find(field);
  if (found == from.as_map().end()) {
    return refuse("there is no field " + shown(field) + suggest_field(field, from.as_map(), cost));
  }
  if (found->second.is_unreadable()) return refuse(found->second.why_unreadable());
  return found->second;
}

result<value> select_index(const value& from, const value& index, budget& cost) {
  if (from.is_map() && index.is_string()) return select_field(from, index.as_string(), cost);
  std::int64_t position = -1;
  if (index.is_int()) position = index.as_int();
  const bool is_whole = index.is_double() && index.as_double() >= 0 && index.as_double() < 1e9 &&
                        index.as_double() == static_cast<double>(static_cast<std::int64_t>(index.as_double()));
  if (is_whole) position = static_cast<std::int64_t>(index.as_double());
  if (!from.is_list() || !(index.is_int() || index.is_double())) {
    return refuse("cannot index " + std::string{from.type_name()} + " with " + std::string{index.type_name()});
  }
  const list& elements = from.as_list();
  if (position < 0 || static_cast<std::uint64_t>(position) >= elements.size()) {
    return refuse("there is no element " + to_text(index) + " in a list of " + std::to_string(elements.size()));
  }
  return elements[static_cast<std::size_t>(position)];
}

/// Refuses to compare a string with a number or a boolean.
result<void> check_comparable(const value& left, const value& right) {
  const value& text = left.is_string() ? left : right;
  const value& other = left.is_string() ? right : left;
  if (!text.is_string() || !(other.is_int() || other.is_double() || other.is_bool())) return {};
  return refuse("the string " + shown(text.as_string()) + " never equals " + std::string{other.type_name()} +
                "; declare the type of its column, or convert one side with int(x) or string(x)");
}

/// Checks the operands of an operator that gave `outcome`. A list may mix types if the wanted value is in it.
result<void> check_comparison(binary_operator which, const value& left, const value& right, const value& outcome) {
  if (which == binary_operator::equal || which == binary_operator::not_equal) return check_comparable(left, right);
  if (which != binary_operator::in || !right.is_list() || outcome.as_bool()) return {};
  for (const value& element : right.as_list()) {
    if (auto checked = check_comparable(left, element); !checked) return checked;
  }
  return {};
}

/// Whether the errors of one side of && and || count: a bound that was reached ends everything.
bool is_absorbed(const error& failure) { return failure.code == errc::invalid_argument; }

/// Follows the tree; recursion ends at nesting_max.
class evaluator {
 public:
  evaluator(const syntax_tree& tree, scope& from, budget& cost) : tree_(tree), scope_(from), cost_(cost) {}

  /// The value counts as live from here on.
  result<value> evaluate(const node& what) {
    if (!cost_.spend(1)) return blame(what, out_of_work(cost_));
    const std::uint64_t before = cost_.live_bytes;
    auto made = compute(what);
    cost_.live_bytes = before;
    if (!made) return made;
    if (!cost_.has_room(made->bytes())) return blame(what, out_of_room(cost_));
    cost_.live_bytes += made->bytes();
    return made;
  }

 private:
  static error blame(const node& what, const error& failure) {
    return {failure.code, to_text(what.place) + ": " + failure.message, {}};
  }
  static result<value> placed(const node& what, result<value> made) {
    return made ? std::move(made) : blame(what, made.failure());
  }

  result<value> compute(const node& what) {
    switch (what.kind) {
      case node_kind::literal:
        return what.constant;
      case node_kind::name:
        return name(what);
      case node_kind::variable:
        return variables_[what.slot];
      case node_kind::select: {
        const auto from = evaluate(what.operands[0]);
        return from ? fields(what, *from, what.path) : from.failure();
      }
      case node_kind::has:
        return has(what.operands[0]);
      case node_kind::new_list:
        return list_of(what);
      case node_kind::new_map:
        return map_of(what);
      case node_kind::negate:
      case node_kind::invert:
        return unary(what);
      case node_kind::all_of:
        return decide(what, false);
      case node_kind::any_of:
        return decide(what, true);
      case node_kind::conditional:
        return conditional(what);
      case node_kind::index:
      case node_kind::binary:
        return binary(what);
      case node_kind::call:
        return call(what);
      case node_kind::macro:
        return macro(what);
    }
    return refuse("an unknown operation");
  }

  result<value> fields(const node& at, value from, std::span<const std::string> path) {
    for (const std::string& field : path) {
      if (!cost_.spend(1)) return blame(at, out_of_work(cost_));
      auto next = select_field(from, field, cost_);
      if (!next) return at.kind == node_kind::name ? blame_scope(at, next.failure()) : blame(at, next.failure());
      from = std::move(*next);
    }
    return from;
  }

  result<value> name(const node& what) {
    const auto found = scope_.find(what.path, cost_);
    if (!found) return blame_scope(what, found.failure());
    return fields(what, found->what, rest_of(what, *found));
  }

  static std::span<const std::string> rest_of(const node& name, const scope::found& found) {
    return std::span{name.path}.subspan(std::min(std::max<std::size_t>(found.used, 1), name.path.size()));
  }

  /// To whoever wrote the expression all that a scope refuses is its own fault.
  [[nodiscard]] error blame_scope(const node& name, const error& failure) const {
    if (failure.code == errc::resource_exhausted) return blame(name, failure);
    return blame(name, refuse(failure.message + suggest_quoted_name(tree_.source, name.offset)));
  }

  result<value> has(const node& field) {
    if (field.kind == node_kind::select) {
      const auto from = evaluate(field.operands[0]);
      return from ? has_last(field, *from, field.path) : from.failure();
    }
    const auto found = scope_.find(field.path, cost_);
    if (!found) {
      return found.failure().code == errc::not_found ? result<value>{value{false}}
                                                     : blame_scope(field, found.failure());
    }
    const auto rest = rest_of(field, *found);
    return rest.empty() ? result<value>{value{true}} : has_last(field, found->what, rest);
  }

  /// Nothing has no fields: the json of a step that was skipped.
  result<value> has_last(const node& at, const value& what, std::span<const std::string> path) {
    const auto from = fields(at, what, path.first(path.size() - 1));
    if (!from) return from.failure();
    if (from->is_null()) return value{false};
    if (!from->is_map()) return blame(at, refuse(std::string{from->type_name()} + " has no fields"));
    return value{from->as_map().contains(path.back())};
  }

  result<value> list_of(const node& what) {
    list elements;
    elements.reserve(what.operands.size());
    for (const node& operand : what.operands) {
      auto element = evaluate(operand);
      if (!element) return element;
      elements.push_back(std::move(*element));
    }
    return value{std::move(elements)};
  }

  result<value> map_of(const node& what) {
    map members;
    for (std::size_t i = 0; i < what.operands.size(); i += 2) {
      const auto key = evaluate(what.operands[i]);
      if (!key) return key.failure();
      if (!key->is_string()) {
        return blame(what.operands[i], refuse("a key must be a string, not " + std::string{key->type_name()}));
      }
      if (!cost_.spend_bytes(key->as_string().size())) return blame(what, out_of_work(cost_));
      auto member = evaluate(what.operands[i + 1]);
      if (!member) return member;
      if (!members.emplace(key->as_string(), std::move(*member)).second) {
        return blame(what.operands[i], refuse("the key " + shown(key->as_string()) + " appears twice"));
      }
    }
    return value{std::move(members)};
  }

  result<value> unary(const node& what) {
    const auto operand = evaluate(what.operands[0]);
    if (!operand) return operand.failure();
    if (what.kind == node_kind::negate) return placed(what, negate(*operand));
    if (operand->is_bool()) return value{!operand->as_bool()};
    return blame(what, refuse("'!' takes a boolean, not " + std::string{operand->type_name()}));
  }

  /// steps.NAME.item_files[ITEM]. The scope finds the one item, because a map of all items would take quadratic time.
  result<value> item_files(const node& name, const node& index) {
    const auto key = evaluate(index);
    if (!key) return key.failure();
    if (!key->is_string() && !key->is_int() && !key->is_double())
      return blame(index, refuse("cannot index item_files with " + std::string{key->type_name()}));
    std::vector<std::string> path = name.path;
    path.push_back(to_text(*key));
    if (!cost_.spend_bytes(path.back().size())) return blame(index, out_of_work(cost_));
    const auto found = scope_.find(path, cost_);
    return found ? result<value>{found->what} : blame_scope(name, found.failure());
  }

  result<value> binary(const node& what) {
    const node& first = what.operands[0];
    if (what.kind == node_kind::index && first.kind == node_kind::name && first.path.size() == 3 &&
        first.path[0] == "steps" && first.path[2] == "item_files")
      return item_files(first, what.operands[1]);
    const auto left = evaluate(what.operands[0]);
    if (!left) return left.failure();
    const auto right = evaluate(what.operands[1]);
    if (!right) return right.failure();
    if (what.kind == node_kind::index) return placed(what, select_index(*left, *right, cost_));
    auto outcome = apply(what.binary, *left, *right, cost_);
    if (outcome && scope_.checks_comparisons()) {
      if (auto checked = check_comparison(what.binary, *left, *right, *outcome); !checked) outcome = checked.failure();
    }
    return placed(what, std::move(outcome));
  }

  /// Evaluates what must be a boolean; its value does not count as live.
  result<bool> condition(const node& what) {
    const std::uint64_t before = cost_.live_bytes;
    const auto made = evaluate(what);
    cost_.live_bytes = before;
    if (!made) return made.failure();
    if (made->is_bool()) return made->as_bool();
    return blame(what, refuse("expected a boolean, found " + std::string{made->type_name()}));
  }

  /// && and ||: the first operand that is `decisive` decides, whatever errors there are.
  result<value> decide(const node& what, bool decisive) {
    std::optional<error> first_failure;
    for (const node& operand : what.operands) {
      const auto holds = condition(operand);
      if (holds && *holds == decisive) return value{decisive};
      if (!holds && !is_absorbed(holds.failure())) return holds.failure();
      if (!holds && !first_failure) first_failure = holds.failure();
    }
    return first_failure ? result<value>{*first_failure} : value{!decisive};
  }

  result<value> conditional(const node& what) {
    const auto holds = condition(what.operands[0]);
    if (!holds) return holds.failure();
    return evaluate(what.operands[*holds ? 1 : 2]);
  }

  static bool makes_text(const function& called) {
    return called.name == "string" || called.name == "join" || called.name == "quote" || called.name == "raw";
  }

  /// Whether a call that has succeeded has written a null as empty text. raw() keeps a null.
  static bool hides_null(const function& called, const value& first) {
    if (called.name == "join") return std::ranges::any_of(first.as_list(), &value::is_null);
    return first.is_null() && (called.name == "string" || called.name == "quote");
  }

  result<value> call(const node& what) {
    std::vector<value> arguments;
    arguments.reserve(what.operands.size());
    for (const node& operand : what.operands) {
      auto argument = evaluate(operand);
      if (argument && makes_text(*what.called)) argument = scope_.with_paths(*argument, cost_);
      if (!argument) return argument;
      arguments.push_back(std::move(*argument));
    }
    auto made = what.called->evaluate({*what.called, arguments, cost_, what.pattern.get()});
    if (made && !arguments.empty() && hides_null(*what.called, arguments.front())) {
      // Writing the source takes time, so a loop over many nulls does it once.
      if (!std::exchange(has_noted_null_, true)) scope_.note_null_text(write_expression(what));
    }
    const bool has_edited = made && (made->is_string() || made->is_list()) && !makes_text(*what.called);
    if (has_edited && !arguments.empty() && arguments.front().is_string())
      scope_.note_edited(arguments.front().as_string());
    return placed(what, std::move(made));
  }

  /// Lets `visit` see each element of the first operand, of a map each key, as the macro's variable, until it returns
  /// false.
  template <class Visit>
  result<void> each(const node& what, Visit visit) {
    const auto range = evaluate(what.operands[0]);
    if (!range) return range.failure();
    if (!range->is_list() && !range->is_map()) {
      return blame(what, refuse(std::string{name_of(what.macro)} + "() needs a list or a map, not " +
                                std::string{range->type_name()}));
    }
    variables_.emplace_back();
    bool has_work = true;
    const auto see = [&](const auto& element) -> bool {
      has_work = cost_.spend(1);
      if (!has_work) return false;
      variables_.back() = value{element};
      return visit();
    };
    if (range->is_list()) {
      for (const value& element : range->as_list()) {
        if (!see(element)) break;
      }
    } else {
      for (const auto& [key, member] : range->as_map()) {
        has_work = cost_.spend_bytes(key.size());
        if (!has_work || !see(key)) break;
      }
    }
    variables_.pop_back();
    if (!has_work) return blame(what, out_of_work(cost_));
    return {};
  }

  result<value> macro(const node& what) {
    switch (what.macro) {
      case macro_kind::all:
        return decide_elements(what, false);
      case macro_kind::exists:
        return decide_elements(what, true);
      case macro_kind::exists_one:
        return exists_one(what);
      default:
        return choose_elements(what);
    }
  }

  /// all() is && over the elements, exists() is ||.
  result<value> decide_elements(const node& what, bool decisive) {
    std::optional<error> first_failure;
    bool is_decided = false;
    const auto seen = each(what, [&] {
      const auto holds = condition(what.operands[1]);
      is_decided = holds && *holds == decisive;
      const bool is_bound = !holds && !is_absorbed(holds.failure());
      if (!holds && (is_bound || !first_failure)) first_failure = holds.failure();
      return !is_decided && !is_bound;
    });
    if (!seen) return seen.failure();
    if (is_decided) return value{decisive};
    return first_failure ? result<value>{*first_failure} : value{!decisive};
  }

  result<value> exists_one(const node& what) {
    std::optional<error> failure;
    std::size_t count = 0;
    const auto seen = each(what, [&] {
      const auto holds = condition(what.operands[1]);
      if (!holds) failure = holds.failure();
      count += holds && *holds ? 1 : 0;
      return !failure;
    });
    if (!seen) return seen.failure();
    return failure ? result<value>{*failure} : value{count == 1};
  }

  /// filter(x, condition), map(x, value) and map(x, condition, value). What is chosen stays live.
  result<value> choose_elements(const node& what) {
    const bool has_condition = what.macro == macro_kind::filter || what.operands.size() == 3;
    list chosen;
    std::optional<error> failure;
    const auto seen = each(what, [&] {
      const auto holds = has_condition ? condition(what.operands[1]) : result<bool>{true};
      if (!holds) failure = holds.failure();
      if (!holds || !*holds) return !failure;
      auto element =
          what.macro == macro_kind::filter ? result<value>{variables_.back()} : evaluate(what.operands.back());
      if (!element) failure = element.failure();
      if (element) chosen.push_back(std::move(*element));
      return !failure;
    });
    if (!seen) return seen.failure();
    return failure ? result<value>{*failure} : value{std::move(chosen)};
  }

  const syntax_tree& tree_;
  scope& scope_;
  budget& cost_;
  std::vector<value> variables_;
  bool has_noted_null_ = false;
};

/// Refuses a value whose text is too long.
result<void> check_result(const value& what, budget& cost) {
  const std::uint64_t bytes_max = budget::result_bytes_max * cost.bytes_factor;
  // No JSON is longer than six bytes for each that counts: \u0001.
  if (!what.is_string() && what.bytes() <= bytes_max / 6) return {};
  if (!pay_for_text(what, cost)) return out_of_work(cost);
  const std::size_t bytes = what.is_string() ? what.as_string().size() : write_json(what).size();
  if (bytes > bytes_max) return result_too_large(cost);
  return {};
}

}  // namespace

result<value> evaluate_tree(const syntax_tree& tree, scope& from, budget& cost) {
  const std::uint64_t before = cost.live_bytes;
  auto made = evaluator{tree, from, cost}.evaluate(tree.root);
  cost.live_bytes = before;
  if (!made) return made;
  const auto checked = check_result(*made, cost);
  return checked ? std::move(made) : checked.failure();
}

}  // namespace hive::expr
