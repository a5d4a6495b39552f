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

void collect_unquoted(const node& from, reference_list& paths) {
  static const std::set<std::string_view> harmless{"quote",    "size",    "int",        "double",
                                                   "contains", "matches", "startsWith", "endsWith"};
  if (from.kind == node_kind::has) return;
  if (from.kind == node_kind::name) paths.add(from.path);
  if (from.kind == node_kind::call && harmless.contains(from.called->name)) return;
  if (from.kind == node_kind::binary && from.binary != binary_operator::add) return;
  if (from.kind == node_kind::macro && from.macro == macro_kind::convert) {
    const node& each = from.operands.back();
    if (each.kind == node_kind::call && harmless.contains(each.called->name)) return;
  }
  for (std::size_t i = from.kind == node_kind::conditional ? 1 : 0; i < from.operands.size(); ++i)
    collect_unquoted(from.operands[i], paths);
}

}  // namespace

result<expression> expression::parse(std::string_view source) {
  auto tree = parse_expression(source);
  if (!tree) return tree.failure();
  return expression{std::make_shared<const syntax_tree>(std::move(*tree))};
}

result<value> expression::evaluate(scope& from, budget& cost) const { return evaluate_tree(*tree_, from, cost); }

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

std::vector<std::vector<std::string>> expression::unquoted_references() const {
  reference_list paths;
  collect_unquoted(tree_->root, paths);
  return std::move(paths).take();
}

std::string expression::to_text() const { return write_expression(tree_->root); }

}  // namespace hive::expr
