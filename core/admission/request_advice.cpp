#include "core/admission/request_advice.hpp"

#include <algorithm>
#include <vector>

#include "core/admission/resource_classes.hpp"
#include "core/queries/request_warnings.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {
namespace {

/// A command reads the records of so many workers for a task. It has those of the registered ones in memory.
constexpr std::size_t advised_workers_max = 64;

request_warnings warnings_for_command(const context& on) {
  const auto registered = [&on](const request_warnings::worker_test& test) {
    return std::ranges::any_of(on.state.workers,
                               [&test](const auto& one) { return test(one.second.record, one.second.resources); });
  };
  return request_warnings{on.tables, registered, advised_workers_max};
}

}  // namespace

std::string warn_of_request(const context& on, task_id id, const v1::TaskStatus& status, const v1::TaskSpec* spec) {
  if (!on.state.signatures.at(status.signature_id()).record.has_needs()) return {};
  const v1::TaskSpec read = spec != nullptr ? v1::TaskSpec{} : require_spec_without_payload(on, id);
  const v1::TaskSpec& asked = spec != nullptr ? *spec : read;
  if (!asks_for_resources(asked)) return {};
  const auto variants = variants_of(asked, status);
  const std::uint32_t signature = worker_signature_of(on.state, status.signature_id()).record.id();
  const bool has_worker = std::ranges::any_of(on.state.workers, [&](const auto& one) {
    return fits_signature(one.second, signature) && one.second.resources.find_holdable(variants) != nullptr;
  });
  if (has_worker) return {};
  // The rules of a step may set its type and queue when it, or an item, becomes ready.
  const bool is_placed_later = status.has_rules() && (status.is_array() || status.state() != v1::TASK_STATE_QUEUED);
  return warnings_for_command(on).of_task(asked, status.is_array() ? 0 : status.failures(), is_placed_later);
}

v1::Outcome with_request_warning(const context& on, v1::Outcome outcome) {
  if (!is_ok(outcome.status())) return outcome;
  const task_id id{outcome.id()};
  const auto status = load_status(on, id);
  if (status && !views::is_item(*status) && !is_final(status->state()))
    add_warning(outcome, warn_of_request(on, id, *status, nullptr));
  return outcome;
}

record_warning warn_of_call(const context& on, const v1::Command& command, const v1::JournalEntry& entry) {
  const v1::JournalRecord::Call& call = command.report().record().call();
  const task_id child{entry.child_task_id()};
  if (!child.is_set() || entry.key().count() != 1 || entry.outcome() != v1::JournalEntry::OUTCOME_UNSPECIFIED)
    return {};
  if (!entry.is_plan()) {
    const auto status = asks_for_resources(call.task()) ? load_status(on, child) : std::nullopt;
    const std::string unheld = status ? warn_of_request(on, child, *status, &call.task()) : std::string{};
    if (!unheld.empty()) return {unheld, /*can_start=*/false};
    return {warn_of_unset_limits(on.tables, call.task().limits()), /*can_start=*/true};
  }
  request_warnings requests = warnings_for_command(on);
  std::vector<std::string> lines;
  if (command.has_child_plan()) {
    lines = requests.of_plan(command.child_plan().begin(), command.child_plan().steps(), on.state.limits);
  } else if (const auto plan = views::read_plan(on.tables, child.value)) {
    lines = requests.of_definition(plan->definition(), plan->definition_version(), on.state.limits);
  }
  if (!requests.first_unheld_step().empty()) return {requests.first_unheld_step(), /*can_start=*/false};
  return {lines.empty() ? std::string{} : lines.front(), /*can_start=*/true};
}

void add_warning(v1::Outcome& outcome, const std::string& warning) {
  if (!warning.empty()) outcome.set_warning(outcome.warning().empty() ? warning : outcome.warning() + "; " + warning);
}

}  // namespace hive::core
