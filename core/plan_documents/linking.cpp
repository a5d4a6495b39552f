#include "core/plan_documents/linking.hpp"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/argument_limits.hpp"
#include "core/expr/json.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/records/definition_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Knows `params` and nothing else.
class parameter_scope : public expr::scope {
 public:
  explicit parameter_scope(const std::string& arguments) : arguments_(arguments) {}

  result<found> find(std::span<const std::string> path, expr::budget& cost) override {
    if (path.front() != "params") return error{errc::invalid_argument, "only params can choose a definition", {}};
    if (are_large_arguments(arguments_.size())) cost.widen();
    auto parsed = expr::read_json(arguments_.empty() ? "{}" : arguments_, cost);
    if (!parsed) return parsed.failure();
    return found{*std::move(parsed), 1};
  }

 private:
  const std::string& arguments_;
};

bool is_chosen_by_parameter(const v1::PreparedPlan& plan) {
  return plan.reference().definition().find("${{") != std::string::npos;
}

/// Walks the documents depth first, and looks up each definition when it comes to it.
class definition_linker {
 public:
  definition_linker(const table_reader& tables, v1::PlanDocuments& documents, const std::string& arguments,
                    const core_limits& limits)
      : tables_(tables),
        documents_(documents),
        arguments_(arguments),
        limits_(limits),
        bytes_(documents.ByteSizeLong()) {}

  /// Returns how many levels of sub-plans the call has, with its own.
  // NOLINTNEXTLINE(misc-no-recursion): at most sub_plan_depth_max deep
  result<std::uint32_t> link_call(const std::string& step, std::uint32_t number, const std::string& payload,
                                  const v1::PlanDocument& caller, std::uint32_t depth) {
    auto height = link(number, depth);
    if (height) {
      if (auto wrong = check_sub_plan_arguments(payload, caller, at(number).head(), limits_)) height = *wrong;
    }
    if (height) return height;
    const error& failure = height.failure();
    return error{failure.code, "sub-plan of step " + in_quotes(step) + ": " + failure.message, "sub_plans"};
  }

 private:
  v1::PreparedPlan& at(std::uint32_t number) { return *documents_.mutable_plans(static_cast<int>(number) - 1); }

  // NOLINTNEXTLINE(misc-no-recursion)
  result<std::uint32_t> link(std::uint32_t number, std::uint32_t depth) {
    if (number == 0 || number > static_cast<std::uint32_t>(documents_.plans_size()))
      return invalid_field({}, "its document is missing");
    if (depth > 1 && is_chosen_by_parameter(at(number)))
      return invalid_field({}, "only the outermost plan can choose a definition with a parameter");
    const auto [known, is_new] = heights_.emplace(number, 0);
    if (!is_new && known->second == 0)
      return invalid_field({}, "definition " + in_quotes(at(number).definition()) + " includes itself");
    if (depth + std::max(known->second, 1U) - 1 > sub_plan_depth_max) return sub_plans_too_deep({});
    if (!is_new) return known->second;
    if (auto resolved = resolve(number); !resolved) return resolved.failure();
    std::uint32_t height = 1;
    const v1::PreparedPlan& plan = at(number);  // a RepeatedPtrField does not move its elements when it grows
    for (const v1::PlannedStep& planned : plan.steps()) {
      const v1::PlanStep& step = planned.step();
      if (step.sub_plan() == 0) continue;
      auto below = link_call(step.name(), step.sub_plan(), planned.task().payload(), plan.head(), depth + 1);
      if (!below) return below;
      height = std::max(height, *below + 1);
    }
    return known->second = height;
  }

  [[nodiscard]] result<std::string> name_of(const v1::PreparedPlan& plan) const {
    if (!is_chosen_by_parameter(plan)) return plan.reference().definition();
    const auto parsed = expr::text_template::parse(plan.reference().definition());
    if (!parsed) return parsed.failure();
    parameter_scope scope{arguments_};
    expr::budget cost;
    const auto value = parsed->evaluate(scope, cost);
    if (!value) return invalid_field({}, value.failure().message);
    return expr::to_text(*value);
  }

  result<void> resolve(std::uint32_t number) {
    v1::PreparedPlan& plan = at(number);
    if (!plan.has_reference()) return {};
    const auto name = name_of(plan);
    if (!name) return name.failure();
    if (plan.step_count() != 0 && *name == plan.definition()) return {};  // a rerun keeps its versions
    if (auto checked = check_name(*name, limits_.name_bytes_max, "definition"); !checked) return checked;
    auto stored = read_definition(tables_, *name, plan.reference().version());
    if (!stored) return stored.failure();
    if (auto usable = check_usable(*stored); !usable) return usable;
    const v1::BeginPlan& begin = stored->create_plan().begin();
    bytes_ += stored->create_plan().ByteSizeLong();
    const std::vector<std::uint32_t> numbers = adopt(begin.documents());
    if (auto wrong = check_document_bounds(documents_.plans_size(), bytes_)) return *wrong;
    plan.set_definition(*name);
    plan.set_version(stored->definition().version());
    plan.set_step_count(begin.step_count());
    plan.set_edge_count(begin.edge_count());
    *plan.mutable_steps() = stored->create_plan().steps();
    renumber(plan, numbers);
    for (v1::PlannedStep& planned : *plan.mutable_steps()) keep_written_retry(stored->document(), planned);
    v1::PlanDocument& head = *plan.mutable_head();
    head = std::move(*stored->mutable_document());
    head.clear_steps();
    head.clear_sub_plans();
    head.clear_arguments();
    if (head.name().empty()) head.set_name(*name);
    return {};
  }

  /// Takes over the documents of a definition, and returns their new numbers by their old ones. A reference to a
  /// definition that is known already keeps that number, which is how a cycle shows.
  std::vector<std::uint32_t> adopt(const v1::PlanDocuments& inner) {
    std::vector<std::uint32_t> numbers{0};
    const int first_new = documents_.plans_size();
    for (const v1::PreparedPlan& plan : inner.plans()) {
      const auto& all = documents_.plans();
      const auto same = std::find_if(all.begin(), all.end(), [&](const v1::PreparedPlan& one) {
        return plan.has_reference() && one.reference().definition() == plan.reference().definition() &&
               one.reference().version() == plan.reference().version();
      });
      numbers.push_back(static_cast<std::uint32_t>(same - all.begin()) + 1);
      if (same == all.end()) *documents_.add_plans() = plan;
    }
    for (int i = first_new; i < documents_.plans_size(); ++i) renumber(*documents_.mutable_plans(i), numbers);
    return numbers;
  }

  static void renumber(v1::PreparedPlan& plan, const std::vector<std::uint32_t>& numbers) {
    for (v1::PlannedStep& planned : *plan.mutable_steps()) {
      const std::uint32_t old = planned.step().sub_plan();
      planned.mutable_step()->set_sub_plan(old < numbers.size() ? numbers[old] : ~std::uint32_t{0});
    }
  }

  const table_reader& tables_;
  v1::PlanDocuments& documents_;
  const std::string& arguments_;
  const core_limits& limits_;
  std::uint64_t bytes_;
  std::map<std::uint32_t, std::uint32_t> heights_;  // by document; 0 while the walk is inside it
};

}  // namespace

result<void> link_definitions(const table_reader& tables, v1::PlanDocuments& documents, const std::string& arguments,
                              const core_limits& limits) {
  if (documents.plans().empty()) return {};
  if (auto wrong = check_document_bounds(documents.plans_size(), documents.ByteSizeLong())) return *wrong;
  definition_linker linker{tables, documents, arguments, limits};
  for (const v1::PlanDocuments::Call& call : documents.calls()) {
    const auto linked = linker.link_call(call.step(), call.document(), call.arguments(), documents.head(), 1);
    if (!linked) return linked.failure();
  }
  return {};
}

}  // namespace hive::core
