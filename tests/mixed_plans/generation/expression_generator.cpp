#include "tests/mixed_plans/generation/expression_generator.hpp"

namespace hive::test::mixed {
namespace {

/// Adds the ways to get the wanted shape from one step.
void add_step_expressions(const known_step& step, shape wanted, bool takes_any, std::vector<std::string>& to) {
  const std::string path = "steps." + step.name;
  const bool fits = takes_any || step.returns == wanted;
  if (step.has_output && (wanted == shape::file || wanted == shape::any)) to.push_back(path + ".files.out");
  if (!step.is_array) {
    if (fits) to.push_back(path + ".json");
    if (wanted == shape::any) to.push_back(path + ".output");
    return;
  }
  if (wanted == shape::number) to.push_back("size(" + path + ".results)");
  if (wanted == shape::list) to.push_back(path + ".items");
  if (wanted == shape::list || wanted == shape::any) to.push_back(path + ".results.map(r, r.json)");
  if (wanted == shape::any) to.push_back(path + ".failed_items");
  if (fits) to.push_back(path + ".results[0].json");
}

}  // namespace

std::string random_expression(dice& random, const expression_scope& scope, shape wanted) {
  const bool takes_any = wanted == shape::any || random.wants("wrong shape", 12);
  std::vector<std::string> choices;
  for (const known_step& step : scope.steps) add_step_expressions(step, wanted, takes_any, choices);
  if (scope.has_item && takes_any) choices.emplace_back("item");
  if (scope.has_item && wanted == shape::number) choices.emplace_back("item_index");
  if (!choices.empty() && !random.is_one_in(6)) return random.element_of(choices);
  switch (wanted) {
    case shape::number:
      return "params.n";
    case shape::list:
      return random.text({"params.list", "params.list", "range(2)", "[params.file, params.file]"});
    case shape::file:
      return "params.file";
    default:
      return random.text({"params.n", "params.list", "params.file", "plan.id"});
  }
}

std::string random_template(dice& random, const expression_scope& scope, shape wanted) {
  return "${{ " + random_expression(random, scope, wanted) + " }}";
}

std::string random_condition(dice& random, const expression_scope& scope) {
  if (scope.is_finally && random.is_one_in(2)) return random.text({"plan.state == 'failed'", "plan.failed_count == 0"});
  if (!scope.steps.empty() && random.is_one_in(3))
    return concat(
        {"steps.", random.element_of(scope.steps).name, ".state ", random.text({"==", "!="}), " 'completed'"});
  return concat({random_expression(random, scope, shape::number), random.text({" > 0", " < 2", " % 2 == 0"})});
}

}  // namespace hive::test::mixed
