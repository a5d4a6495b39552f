// validate_plan(): a document, and the documents of the sub-plans that are written in it.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/nearest_name.hpp"
#include "base/plan_flags.hpp"
#include "core/plan_validation/checked_plan.hpp"
#include "core/plan_validation/fingerprint_step.hpp"
#include "core/plan_validation/packed_validation.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// The documents whose sub_plans a name can refer to, outermost first.
using name_scopes = std::vector<const v1::PlanDocument*>;

/// What a sub-plan needs of its document besides the steps.
v1::PlanDocument head_of(const v1::PlanDocument& document) {
  v1::PlanDocument head = document;
  head.clear_steps();
  head.clear_sub_plans();
  head.clear_arguments();
  set_plan_flags(head);
  return head;
}

/// Validates each different document once, and numbers them.
class document_collector {
 public:
  document_collector(const core_limits& limits, v1::PlanDocuments& into) : limits_(limits), into_(into) {}

  /// Sets the numbers in `steps`, which were made from `document`.
  // NOLINTNEXTLINE(misc-no-recursion): at most sub_plan_depth_max deep
  result<void> number_steps(const v1::PlanDocument& document, std::vector<v1::PlannedStep>& steps, name_scopes scopes,
                            std::uint32_t depth) {
    scopes.push_back(&document);
    for (v1::PlannedStep& planned : steps) {
      const std::uint32_t place = planned.step().position();
      const v1::PlanStepSpec& written = document.steps(static_cast<int>(place));
      if (!written.has_sub_plan()) continue;
      const auto number = add(written.sub_plan(), scopes, depth + 1);
      if (!number) return within("steps" + index_path(place) + ".", number.failure());
      planned.mutable_step()->set_sub_plan(*number);
    }
    note_unused(document, scopes);
    return {};
  }

  /// The same for the outermost plan while its steps are packed. Returns their numbers by position.
  result<std::vector<std::uint32_t>> number_packed_steps(plan_steps& steps, const checked_plan& checked) {
    const name_scopes scopes{&steps.head()};
    std::vector<std::uint32_t> numbers(steps.size());
    for (const std::uint32_t place : checked.order) {
      if (!checked.has_sub_plan[place]) continue;
      v1::SubPlan& written = *steps.step(place).mutable_sub_plan();
      const auto [known, is_new] = unpacked_.try_emplace(written.SerializeAsString());
      auto& [sub_plan, number] = known->second;
      if (is_new) {
        sub_plan = std::move(written);
        const auto added = add(sub_plan, scopes, 1);
        if (!added) return within("steps" + index_path(place) + ".", added.failure());
        number = *added;
      }
      numbers[place] = number;
    }
    note_unused(steps.head(), scopes);
    return numbers;
  }

  /// Validates the documents that no step runs, because definitions and schedules store and return them too.
  result<void> check_unused() {
    const int used = into_.plans_size();
    while (!unused_.empty()) {
      const unused_document one = std::move(unused_.back());
      unused_.pop_back();
      if (validated_.contains(one.document)) continue;
      const auto depth = static_cast<std::uint32_t>(one.scopes.size());
      if (depth > sub_plan_depth_max) return sub_plans_too_deep(one.path + "document");
      if (const auto number = add_document(*one.document, one.scopes, depth); !number)
        return within(one.path + "document.", number.failure());
    }
    into_.mutable_plans()->DeleteSubrange(used, into_.plans_size() - used);
    return {};
  }

 private:
  struct unused_document {
    const v1::PlanDocument* document;
    name_scopes scopes;
    std::string path;
  };

  /// Notes the documents within `document` that have not been reached so far, such as those that targets leave out.
  void note_unused(const v1::PlanDocument& document, const name_scopes& scopes) {
    const auto note = [&](const auto& holder, const char* list, int index, const char* rest) {
      if (!holder.has_document() || validated_.contains(&holder.document())) return;
      unused_.push_back({&holder.document(), scopes, list + index_path(index) + rest});
    };
    for (int i = 0; i < document.sub_plans_size(); ++i) note(document.sub_plans(i), "sub_plans", i, ".");
    for (int i = 0; i < document.steps_size(); ++i) note(document.steps(i).sub_plan(), "steps", i, ".sub_plan.");
  }

  // NOLINTNEXTLINE(misc-no-recursion)
  result<std::uint32_t> add(const v1::SubPlan& sub_plan, const name_scopes& scopes, std::uint32_t depth) {
    if (depth > sub_plan_depth_max) return sub_plans_too_deep("sub_plan");
    if (!sub_plan.name().empty()) return add_named(sub_plan.name(), scopes, depth);
    if (sub_plan.has_document()) {
      const auto number = add_document(sub_plan.document(), scopes, depth);
      return number ? number : within("sub_plan.document.", number.failure());
    }
    v1::PreparedPlan unresolved;
    *unresolved.mutable_reference() = sub_plan;
    return keep(std::move(unresolved));
  }

  // NOLINTNEXTLINE(misc-no-recursion)
  result<std::uint32_t> add_named(const std::string& name, name_scopes scopes, std::uint32_t depth) {
    std::vector<std::string> names;
    for (; !scopes.empty(); scopes.pop_back()) {
      const auto& listed = scopes.back()->sub_plans();
      const auto found =
          std::find_if(listed.begin(), listed.end(), [&](const v1::NamedPlan& one) { return one.name() == name; });
      if (found == listed.end()) {
        for (const v1::NamedPlan& one : listed) names.push_back(one.name());
        continue;
      }
      const auto [known, is_new] = numbers_of_named_.emplace(&*found, 0);
      if (!is_new && known->second == 0) return invalid_field("sub_plan.name", in_quotes(name) + " includes itself");
      if (!is_new) return known->second;
      const auto number = add_document(found->document(), scopes, depth);
      if (!number) return within("sub_plan.document.", number.failure());
      return known->second = *number;
    }
    return invalid_field("sub_plan.name",
                         "no document " + in_quotes(name) + " was sent with the plan" + did_you_mean(name, names));
  }

  // NOLINTNEXTLINE(misc-no-recursion)
  result<std::uint32_t> add_document(const v1::PlanDocument& document, const name_scopes& scopes, std::uint32_t depth) {
    validated_.insert(&document);
    if (!document.arguments().empty())
      return invalid("arguments", "a sub-plan gets its arguments from the payload of its step");
    if (auto wrong = check_document_bounds(0, document.ByteSizeLong())) return *wrong;
    auto validated = validate_document(without_required_parameters(document), limits_);
    if (!validated) return validated.failure();
    if (auto numbered = number_steps(document, validated->steps, scopes, depth); !numbered) return numbered.failure();
    v1::PreparedPlan prepared;
    *prepared.mutable_head() = head_of(document);
    prepared.set_step_count(static_cast<std::uint32_t>(validated->steps.size()));
    prepared.set_edge_count(validated->edge_count);
    for (v1::PlannedStep& planned : validated->steps) {
      keep_written_retry(document, planned);
      *prepared.add_steps() = std::move(planned);
    }
    return keep(std::move(prepared));
  }

  result<std::uint32_t> keep(v1::PreparedPlan prepared) {
    const auto next = static_cast<std::uint32_t>(into_.plans_size()) + 1;
    const auto [known, is_new] = numbers_.emplace(prepared.SerializeAsString(), next);
    if (!is_new) return known->second;
    bytes_ += known->first.size();
    if (auto wrong = check_document_bounds(into_.plans_size() + 1, bytes_)) return *wrong;
    *into_.add_plans() = std::move(prepared);
    return next;
  }

  const core_limits& limits_;
  v1::PlanDocuments& into_;
  std::map<std::string, std::uint32_t> numbers_;                    // by content
  std::map<const v1::NamedPlan*, std::uint32_t> numbers_of_named_;  // 0 while it is being validated
  std::set<const v1::PlanDocument*> validated_;
  std::vector<unused_document> unused_;
  std::map<std::string, std::pair<v1::SubPlan, std::uint32_t>> unpacked_;  // by content; the two above point into it
  std::uint64_t bytes_ = 0;
};

/// Adds the parameters and the calls to the documents of a plan whose steps have their numbers, and its generated step.
result<void> complete_documents(const v1::PlanDocument& head, const core_limits& limits, validated_plan& plan) {
  v1::PlanDocuments& documents = plan.documents;
  if (!head.parameters().empty()) *documents.mutable_head()->mutable_parameters() = head.parameters();
  if (auto added = add_fingerprint_step(documents, limits, plan.steps); !added) return added;
  if (documents.plans().empty()) return {};
  set_plan_flags(*documents.mutable_head());
  list_sub_plan_calls(plan.steps, documents);
  if (auto wrong = check_document_bounds(0, documents.ByteSizeLong())) return *wrong;
  return {};
}

}  // namespace

void keep_written_retry(const v1::PlanDocument& document, v1::PlannedStep& planned) {
  const auto position = static_cast<int>(planned.step().position());
  if (planned.step().sub_plan() != 0 || position >= document.steps_size()) return;
  *planned.mutable_task()->mutable_retry() = document.steps(position).task().retry();
}

void list_sub_plan_calls(const std::vector<v1::PlannedStep>& steps, v1::PlanDocuments& documents) {
  documents.clear_calls();
  std::set<std::pair<std::uint32_t, std::string_view>> seen;
  for (const v1::PlannedStep& planned : steps) {
    const std::uint32_t number = planned.step().sub_plan();
    if (number == 0 || !seen.emplace(number, planned.task().payload()).second) continue;
    v1::PlanDocuments::Call& call = *documents.add_calls();
    call.set_step(planned.step().name());
    call.set_document(number);
    call.set_arguments(planned.task().payload());
  }
}

result<validated_plan> validate_plan(v1::PlanDocument&& document, const core_limits& limits) {
  // Only names and tasks are moved out of the steps.
  auto plan = validate_document(std::move(document), limits);
  if (!plan) return plan;
  // NOLINTBEGIN(bugprone-use-after-move)
  document_collector collector{limits, plan->documents};
  if (auto numbered = collector.number_steps(document, plan->steps, {}, 0); !numbered) return numbered.failure();
  if (auto checked = collector.check_unused(); !checked) return checked.failure();
  if (auto completed = complete_documents(document, limits, *plan); !completed) return completed.failure();
  // NOLINTEND(bugprone-use-after-move)
  return plan;
}

result<validated_plan> validate_packed_plan(const v1::PlanDocument& head, packed_plan packed,
                                            const core_limits& limits) {
  plan_steps steps{head, std::move(packed)};
  auto checked = check_document(steps, limits);
  if (!checked) return checked.failure();
  v1::PlanDocuments documents;
  document_collector collector{limits, documents};
  const auto numbers = collector.number_packed_steps(steps, *checked);
  if (!numbers) return numbers.failure();
  if (auto unused = collector.check_unused(); !unused) return unused.failure();
  validated_plan plan = unpack_plan(steps, *std::move(checked));
  for (v1::PlannedStep& planned : plan.steps)
    planned.mutable_step()->set_sub_plan((*numbers)[planned.step().position()]);
  plan.documents = std::move(documents);
  if (auto completed = complete_documents(head, limits, plan); !completed) return completed.failure();
  return plan;
}

}  // namespace hive::core
