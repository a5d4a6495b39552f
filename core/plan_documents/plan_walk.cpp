#include "core/plan_documents/plan_walk.hpp"

#include <cstdint>

#include "core/expr/json.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"

namespace hive::core {
namespace {

struct plan_walker {
  const v1::PlanDocuments& documents;
  expr::budget& cost;
  const walked_step_visitor& visit;

  template <class Steps>
  // NOLINTNEXTLINE(misc-no-recursion): sub-plans have a bounded depth
  result<void> walk(const v1::PlanDocument& head, const Steps& steps, const expr::value& arguments,
                    const std::string& prefix, std::uint32_t depth) {
    for (const v1::PlannedStep& one : steps) {
      if (!cost.spend(1)) break;
      if (one.step().is_left_out()) continue;
      const auto number = static_cast<int>(one.step().sub_plan());
      const bool has_inner = number != 0 && number <= documents.plans_size() && depth != sub_plan_depth_max;
      const v1::PreparedPlan* const inner = has_inner ? &documents.plans(number - 1) : nullptr;
      const walked_step step{one, prefix + one.step().name(), head, arguments, inner};
      const result<inner_arguments> visited = visit(step);
      if (!visited) return visited.failure();
      const inner_arguments& passed = *visited;
      if (inner == nullptr || !passed) continue;
      if (auto walked = walk(inner->head(), inner->steps(), *passed, step.name + "/", depth + 1); !walked)
        return walked;
    }
    return {};
  }
};

}  // namespace

result<void> walk_plan(const v1::BeginPlan& begin, const std::vector<v1::PlannedStep>& steps, expr::budget& cost,
                       const walked_step_visitor& visit) {
  const expr::value arguments = expr::read_json_or_null(begin.document().arguments(), cost);
  return plan_walker{begin.documents(), cost, visit}.walk(begin.document(), steps, arguments, {}, 0);
}

}  // namespace hive::core
