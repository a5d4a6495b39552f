#include "core/plans/fingerprint_rules.hpp"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "base/file_tree.hpp"
#include "base/hex_text.hpp"
#include "base/utf8.hpp"
#include "core/files/result_files.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/plan_validation/fingerprint_step.hpp"
#include "core/records/argument_rows.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

input_list unchecked_inputs(context& on, const plan_record& plan, const v1::TaskSpec& step) {
  const auto document =
      read_document_part(on.tables, root_of(plan.id.value, plan.spec), plan.spec.document_number(), 0);
  input_list inputs;
  if (document) {
    inputs = inputs_in_arguments(document->head(), whole_arguments(on.tables, plan.id.value, plan.spec),
                                 std::string_view{step.payload()});
  }
  for (external_input& written : read_input_list(step.payload())) inputs.push_back(std::move(written));
  on.work_done += inputs.size();
  sort_inputs(inputs);
  for (external_input& one : inputs) one.data_stamp = no_fingerprint;
  if (const known_inputs above{on.tables, plan.status}; !above.empty())
    std::erase_if(inputs, [&above](const external_input& one) { return above.has(one); });
  return inputs;
}

bool is_hash_or_none(const std::string& word, std::size_t digits) {
  return word == no_fingerprint || (word.size() == digits && is_lower_hex(word));
}

/// Returns the files of the listed folders. If the result has no sound listing, as when a client has completed the
/// step, no folder counts as listed, so that `foreach` fails instead of finding no items.
input_list checked_files(input_list files, input_list& inputs) {
  input_list folders;
  std::ranges::copy_if(inputs, std::back_inserter(folders), &external_input::is_listed);
  const auto is_sound = [&folders](const external_input& file) {
    return location_fault(file.location).empty() && is_utf8(file.location) && !file.is_listed &&
           is_hash_or_none(file.fingerprint, fingerprint_digits) && is_hash_or_none(file.stamp, stamp_digits) &&
           is_hash_or_none(file.data_stamp, stamp_digits) &&
           std::ranges::any_of(folders, [&](const external_input& folder) { return folder.contains(file.location); });
  };
  const bool are_sound = inputs.size() + files.size() <= external_inputs_max && std::ranges::all_of(files, is_sound);
  for (external_input& one : inputs) one.is_listed = one.is_listed && are_sound && one.data_stamp != no_fingerprint;
  if (!are_sound) files.clear();
  sort_inputs(files);
  return files;
}

/// A location that is new comes from a changed step or parameter, which the rerun has already noticed.
bool differ_from_earlier_plan(const context& on, std::uint64_t plan, const input_list& inputs) {
  const known_inputs earlier{on.tables, plan};
  return earlier.empty() || std::ranges::any_of(inputs, [&earlier](const external_input& now) {
           const external_input* const was = earlier.at(now.location);
           return was != nullptr && (was->fingerprint != now.fingerprint || now.fingerprint == no_fingerprint);
         });
}

}  // namespace

result<std::size_t> list_plan_inputs(context& on, const plan_record& plan) {
  v1::TaskSpec spec = require_spec(on, step_task(plan, 0));
  if (has_taken_fingerprints(plan.spec, plan.status)) return read_input_list(spec.payload()).size();
  const input_list inputs = unchecked_inputs(on, plan, spec);
  if (inputs.size() > external_inputs_max) {
    return error{errc::resource_exhausted,
                 "the plan has " + std::to_string(inputs.size()) + " external inputs, but at most " +
                     std::to_string(external_inputs_max) + " are allowed; split them between several plans",
                 {}};
  }
  // A schedule fills in its templates after the arguments were checked.
  for (const external_input& input : inputs) {
    if (const std::string fault = location_fault(input.location); !fault.empty())
      return invalid_field("arguments", in_quotes(input.location) + " " + fault);
  }
  spec.set_payload(write_input_list(inputs));
  replace_spec(on, step_task(plan, 0), spec);
  return inputs.size();
}

void keep_fingerprints(context& on, plan_record& plan) {
  if (has_taken_fingerprints(plan.spec, plan.status)) return;
  const task_id id = step_task(plan, 0);
  v1::TaskSpec spec = require_spec(on, id);
  input_list inputs = unchecked_inputs(on, plan, spec);  // a client may have completed the step before it was ready
  input_list files = read_fingerprints(load_result(on, id).value_or(v1::TaskResult{}).payload(), inputs);
  on.work_done += files.size();
  files = checked_files(std::move(files), inputs);
  // The empty line tells listed_files() where they begin.
  spec.set_payload(write_input_list(inputs) + (files.empty() ? "" : '\n' + write_input_list(files)));
  replace_spec(on, id, spec);
  v1::PlanFingerprints& kept = *plan.status.mutable_fingerprints();
  v1::FingerprintList& list = *kept.add_lists();
  list.set_task_id(id.value);
  list.set_digest(sha256_hex(spec.payload()));
  if (const std::uint64_t earlier = plan.spec.rerun_of_plan_id(); earlier != 0)
    kept.set_has_changes(differ_from_earlier_plan(on, earlier, inputs));
  store_plan(on, plan);  // the keys of the steps that start in this command read it from the tables
}

void drop_outdated_reuse(context& on, const plan_record& plan, v1::PlanStep& step, v1::TaskStatus& status) {
  if (!step.reuse().needs_same_inputs()) return;
  if (has_taken_fingerprints(plan.spec, plan.status) && !plan.status.fingerprints().has_changes()) return;
  const task_id id = step_task(plan, status.step_index());
  drop_array(on, status);
  put_result(on, id, status, {}, {});
  put_result_files(on, id, status, {});
  step.mutable_reuse()->Clear();
  replace_message(on, table::plan_step, step_key(plan.id, status.step_index()), step);
}

}  // namespace hive::core
