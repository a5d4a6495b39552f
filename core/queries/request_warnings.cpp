#include "core/queries/request_warnings.hpp"

#include <algorithm>
#include <utility>

#include "base/mig_slices.hpp"
#include "base/worker_features.hpp"
#include "core/plan_documents/linking.hpp"
#include "core/queries/unset_limit.hpp"
#include "core/records/definition_rows.hpp"
#include "core/records/limit_table.hpp"
#include "core/records/record_reader.hpp"
#include "core/views/worker_resources.hpp"

namespace hive::core {
namespace {

constexpr std::size_t step_warnings_max = 10;
constexpr std::size_t worker_comparisons_max = 5'000'000;
/// A step that takes more comparisons is remembered, which spares them for the steps that are like it.
constexpr std::size_t few_worker_comparisons = 64;

constexpr const char* unenforced_memory_warning =
    "its memory request is not enforced, because none of its workers limits memory; see hive-worker --cgroup";

bool has_template_mark(const std::string& text) { return text.find("${{") != std::string::npos; }

/// The request of `spec`, with 0 for each amount that is a template.
v1::TaskSpec known_request_of(const v1::TaskSpec& spec) {
  v1::TaskSpec known;
  const auto clear_templates = [](label_pairs& amounts) {
    for (v1::Label& amount : amounts) {
      if (has_template_mark(amount.value())) amount.set_value("0");
    }
  };
  clear_templates(*known.mutable_resources() = spec.resources());
  for (const v1::ResourceVariant& variant : spec.resource_variants())
    clear_templates(*known.add_resource_variants()->mutable_resources() = variant.resources());
  return known;
}

}  // namespace

bool request_warnings::read_more_workers() {
  constexpr std::size_t growth = 8;
  if (workers_.size() < workers_wanted_ || workers_wanted_ == workers_max_) return false;
  workers_wanted_ = std::min(workers_max_, std::max<std::size_t>(1, workers_wanted_ * growth));
  std::size_t index = 0;
  tables_.scan_back(table::worker, {}, [&](std::string_view, std::string_view row) {
    if (index++ < workers_.size()) return true;
    known_worker& worker = workers_.emplace_back();
    worker.record = *views::parse_record<v1::Worker>(table::worker, row);
    worker.book.set_pools(booked_pools(worker.record.spec()));
    return workers_.size() < workers_wanted_;
  });
  return true;
}

std::string request_warnings::of_task(const v1::TaskSpec& spec, std::uint32_t failures, bool is_placed_later) {
  if (!asks_for_resources(spec)) return {};
  const auto variants = parse_requests(known_request_of(spec), failures);
  if (!variants) return {};
  const v1::Signature signature = views::signature_of(spec);
  const bool is_place_unknown = is_placed_later || has_template_mark(signature.SerializeAsString());
  bool is_offered = false;
  const auto can_run = [&](const v1::Worker& worker, const resource_book& book) {
    ++comparisons_;
    if (book.find_holdable(*variants) == nullptr) return false;
    is_offered = true;
    return is_place_unknown || views::serves_but_for_resources(worker, signature);
  };
  if (in_memory_ && in_memory_(can_run)) return {};
  for (std::size_t next = 0; next < workers_.size() || (read_more_workers() && next < workers_.size()); ++next) {
    if (can_run(workers_[next].record, workers_[next].book)) return {};
  }
  // Any worker with a pool can hold a variant whose amounts are all 0.
  const bool needs_nothing = std::ranges::any_of(*variants, [](const resource_request& one) { return one.empty(); });
  return std::string{"no known worker offers "} + (needs_nothing ? "resources" : describe_requests(*variants)) +
         (is_offered ? " and matches the task's type, queue, capabilities and labels" : "") +
         "; the task waits until one does";
}

bool request_warnings::is_memory_unenforced(const v1::TaskSpec& spec, bool is_placed_later) {
  const auto has_memory = [](const auto& request) {
    return std::ranges::any_of(
        request.resources(), [](const v1::Label& amount) { return amount.key() == "memory" && amount.value() != "0"; });
  };
  if (!has_memory(spec) && std::ranges::none_of(spec.resource_variants(), has_memory)) return false;
  const auto variants = parse_requests(known_request_of(spec), 0);
  if (!variants) return false;
  const v1::Signature signature = views::signature_of(spec);
  const bool is_place_unknown = is_placed_later || has_template_mark(signature.SerializeAsString());
  for (std::size_t next = 0; next < workers_.size() || (read_more_workers() && next < workers_.size()); ++next) {
    ++comparisons_;
    const v1::Worker& worker = workers_[next].record;
    // A worker that declares no features may still limit memory.
    const bool may_limit =
        worker.spec().features().empty() || has_worker_feature(worker.spec(), worker_feature::memory_limits);
    if (may_limit && workers_[next].book.find_holdable(*variants) != nullptr &&
        (is_place_unknown || views::serves_but_for_resources(worker, signature)))
      return false;
  }
  return true;
}

void request_warnings::check_step(const v1::PlannedStep& step, const std::string& place) {
  if (lines_.size() >= step_warnings_max || comparisons_ >= worker_comparisons_max) return;
  const v1::TaskSpec& task = step.task();
  if (const std::string unset = warn_of_unset_limits(tables_, task.limits());
      !unset.empty() && warned_.insert(unset).second)
    lines_.push_back("step " + step.step().name() + place + ": " + unset);
  if (!asks_for_resources(task) || step.step().is_left_out() || step.step().has_reuse()) return;
  const v1::StepPlacement& placement = step.step().placement();
  const bool inherits_queue = !place.empty() && task.queue().empty();
  const bool is_placed_later = inherits_queue || !placement.type().empty() || !placement.queue().empty();
  const auto likeness = [&] {
    const std::string request = known_request_of(task).SerializeAsString();
    return std::to_string(request.size()) + ' ' + request +
           (is_placed_later ? std::string{} : views::signature_of(task).SerializeAsString());
  };
  if (!checked_.empty() && checked_.contains(likeness())) return;
  const std::size_t before = comparisons_;
  std::string warning = of_task(task, 0, is_placed_later);
  if (!warning.empty() && first_unheld_step_.empty())
    first_unheld_step_ = "step " + step.step().name() + place + ": " + warning;
  // A caller with workers in memory reads too few records to tell.
  if (warning.empty() && !in_memory_ && !warned_.contains(unenforced_memory_warning) &&
      is_memory_unenforced(task, is_placed_later))
    warning = unenforced_memory_warning;
  if (comparisons_ - before > few_worker_comparisons) checked_.insert(likeness());
  if (!warning.empty() && warned_.insert(warning).second)
    lines_.push_back("step " + step.step().name() + place + ": " + warning);
}

std::vector<std::string> request_warnings::with_sub_plans(const v1::BeginPlan& begin, const core_limits& limits) {
  if (std::string unset = warn_of_unset_limits(tables_, begin.document().limits()); !unset.empty())
    lines_.push_back(std::move(unset));
  if (!begin.documents().plans().empty()) {
    v1::PlanDocuments documents = begin.documents();
    // Whoever starts the plan reports a failure. The definitions that were found before it still count.
    static_cast<void>(link_definitions(tables_, documents, begin.document().arguments(), limits));
    for (const v1::PreparedPlan& plan : documents.plans()) {
      const std::string& name = plan.definition().empty() ? plan.head().name() : plan.definition();
      const std::string place = name.empty() ? " of a sub-plan" : " of sub-plan " + name;
      for (const v1::PlannedStep& step : plan.steps()) check_step(step, place);
    }
  }
  comparisons_ = 0;
  checked_.clear();
  warned_.clear();
  return std::exchange(lines_, {});
}

std::vector<std::string> request_warnings::of_definition(const std::string& name, std::uint32_t version,
                                                         const core_limits& limits) {
  const auto stored = read_definition(tables_, name, version);
  if (!stored) return {};
  return of_plan(stored->create_plan().begin(), stored->create_plan().steps(), limits);
}

std::string warn_of_unset_limits(const table_reader& tables,
                                 const google::protobuf::RepeatedPtrField<v1::LimitUse>& uses) {
  for (const v1::LimitUse& use : uses) {
    if (has_template_mark(use.name()) || tables.get(table::limit, limit_settings_row(use.name()))) continue;
    return unset_limit_warning(use.name());
  }
  return {};
}

}  // namespace hive::core
