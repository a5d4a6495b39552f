#include "core/expr/expression.hpp"

#include <algorithm>
#include <set>

#include "core/expr/evaluator.hpp"
#include "core/expr/language/parser.hpp"
#include "core/expr/language/reference_list.hpp"
#include "core/expr/language/types.hpp"

namespace hive::expr {
namespace {

void collect_names(const node& from, std::vector<const node*>& names) {
  if (from.kind == node_kind::name) names.push_back(&from);
  for (const node& operand : from.operands) collect_names(operand, names);
}

std::vector<const node*> names_of(const syntax_tree& tree) {
  std::vector<const node*> names;
  collect_names(tree.root, names);
  std::sort(names.begin(), names.end(),
            [](const node* left, const node* right) { return left->offset < right->offset; });
  return names;
}

/// Whether the call's result has no text of its arguments that text_references() counts.
bool hides_text(const node& what) {
  static const std::set<std::string_view> harmless{"raw",      "size",    "int",        "double",   "bool",
                                                   "contains", "matches", "startsWith", "endsWith", "indexOf"};
  return what.kind == node_kind::call && harmless.contains(what.called->name);
}

bool is_call(const node& what, std::string_view name) {
  return what.kind == node_kind::call && what.called->name == name;
}

bool has_call(const node& from, std::string_view name) {
  return is_call(from, name) || std::any_of(from.operands.begin(), from.operands.end(),
                                            [&](const node& operand) { return has_call(operand, name); });
}

void collect_text(const node& from, reference_list& paths) {
  if (from.kind == node_kind::has || hides_text(from)) return;
  if (from.kind == node_kind::name) paths.add(from.path);
  if (from.kind == node_kind::binary && from.binary != binary_operator::add) return;
  if (from.kind == node_kind::macro && from.macro == macro_kind::convert && hides_text(from.operands.back())) return;
  const std::size_t end = from.kind == node_kind::index ? 1 : from.operands.size();
  for (std::size_t i = from.kind == node_kind::conditional ? 1 : 0; i < end; ++i) collect_text(from.operands[i], paths);
}

}  // namespace

result<expression> expression::parse(std::string_view source) {
  auto tree = parse_expression(source);
  if (!tree) return tree.failure();
  return expression{std::make_shared<const syntax_tree>(std::move(*tree))};
}

result<value> expression::evaluate(scope& from, budget& cost) const {
  auto made = evaluate_tree(*tree_, from, cost);
  if (is_joined_ && made && made->is_null()) from.note_null_text(to_text());
  return made;
}

std::vector<std::vector<std::string>> expression::references() const {
  reference_list paths;
  for (const node* name : names_of(*tree_)) paths.add(name->path);
  return std::move(paths).take();
}

result<void> expression::check_references(const reference_check& check) const {
  for (const node* name : names_of(*tree_)) {
    const std::string problem = check(name->path);
    if (!problem.empty()) return refuse_at(name->place, problem + suggest_quoted_name(tree_->source, name->offset));
  }
  return {};
}

result<value> expression::check_types(const type_lookup& types) const { return find_type(tree_->root, types); }

std::vector<std::vector<std::string>> expression::text_references() const {
  reference_list paths;
  collect_text(tree_->root, paths);
  return std::move(paths).take();
}

bool expression::calls(std::string_view function) const { return has_call(tree_->root, function); }

bool expression::is_call_of(std::string_view function) const { return is_call(tree_->root, function); }

std::string expression::to_text() const { return write_expression(tree_->root); }

}  // namespace hive::expr
