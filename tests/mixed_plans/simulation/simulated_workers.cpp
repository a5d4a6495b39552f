#include "tests/mixed_plans/simulation/simulated_workers.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/external_inputs.hpp"
#include "base/file_tree.hpp"
#include "base/utf8.hpp"
#include "core/records/file_rows.hpp"
#include "tests/core/journal/app_worker.hpp"

namespace hive::test::mixed {
namespace {

using resource_pools = std::vector<std::pair<std::string, std::string>>;

void set_pools(v1::WorkerSpec& spec, const resource_pools& pools) {
  spec.clear_resources();
  for (const auto& [name, amount] : pools) {
    v1::Label& pool = *spec.add_resources();
    pool.set_key(name);
    pool.set_value(amount);
  }
}

v1::Worker new_worker(const std::string& name, const resource_pools& pools, std::uint32_t grants_max) {
  v1::Worker worker;
  v1::WorkerSpec& spec = *worker.mutable_spec();
  spec.set_name(name);
  spec.set_slots(3);
  spec.set_incarnation(1);
  spec.set_supports_files(!pools.empty());
  for (const char* feature : {"background_wait", "guarded_steps", "guarded_inputs", "external_inputs", "path_checks"})
    spec.add_features(feature);
  if (!pools.empty()) spec.add_features("output_globs");
  spec.set_grants_max(grants_max);
  for (const char* type : {"process", "function", "number", "list", "file"}) spec.add_task_types(type);
  set_app_fields(spec);
  add_workflow(spec, "function");
  set_pools(spec, pools);
  return worker;
}

/// What the step's type, or the program of a process, says that it returns.
shape shape_asked_by(const v1::TaskSpec& spec) {
  const auto asks_for = [&](const std::string& name) {
    return spec.type() == name ||
           (spec.type() == "process" && spec.payload().find("print-" + name) != std::string::npos);
  };
  if (asks_for("number")) return shape::number;
  if (asks_for("list")) return shape::list;
  return asks_for("file") ? shape::file : shape::any;
}

std::string process_result(dice& random, const std::string& output, int exit_code) {
  nlohmann::json result{{"exit_code", exit_code}};
  if (is_utf8(output)) result["stdout"] = output + "\n";
  if (random.is_one_in(20)) result["stdout_truncated"] = true;
  return result.dump();
}

/// Most inputs stay as they are. Some change, or have no fingerprint.
std::string fingerprints_for(dice& random, const v1::TaskSpec& spec) {
  input_list inputs = read_input_list(spec.payload());
  for (external_input& input : inputs) {
    const char digit = random.is_one_in(4) ? '1' : '0';
    input.fingerprint.assign(fingerprint_digits, digit);
    input.stamp.assign(stamp_digits, digit);
    if (random.is_one_in(10)) input.fingerprint = input.stamp = no_fingerprint;
  }
  return write_fingerprints(inputs);
}

}  // namespace

simulated_workers::simulated_workers(world& on)
    : on_(on),
      functions_(on),
      workers_{new_worker("plain", {}, 0), new_worker("cpu", {{"cpus", "4"}, {"memory", "8GiB"}}, 0),
               new_worker("gpu", {{"cpus", "2"}, {"gpus", "[0-1]"}, {"memory", "4GiB"}}, 3)} {
  on_.node.observers.emplace_back([this](const core::effects& out) { take_effects(out); });
  for (v1::Worker& worker : workers_) enroll(worker);
}

void simulated_workers::take_effects(const core::effects& out) {
  for (const core::assignment& made : out.assignments) {
    if (std::ranges::any_of(workers_, [&](const v1::Worker& one) { return one.id() == made.worker.value; }))
      attempts_.push_back({made.message, made.worker.value});
  }
  for (const core::revocation& stop : out.revocations) {
    for (held_attempt& held : attempts_) {
      if (held.assignment.task_id() == stop.task.value && held.assignment.attempt() == stop.attempt_number.value)
        held.is_revoked = true;
    }
  }
}

void simulated_workers::enroll(v1::Worker& worker) {
  std::erase_if(attempts_, [&](const held_attempt& held) { return held.worker == worker.id(); });
  worker.mutable_spec()->set_incarnation(worker.spec().incarnation() + 1);
  v1::Command command;
  *command.mutable_register_worker()->mutable_spec() = worker.spec();
  worker = on_.node.require(std::move(command), "start the worker " + worker.spec().name()).worker();
}

std::uint32_t simulated_workers::free_slots(worker_id worker) const {
  const core::worker_capacity capacity = on_.node.rules().capacity_of(worker);
  return capacity.slots - std::min(capacity.slots, capacity.held);
}

core::worker_liveness simulated_workers::liveness(worker_id worker) const { return {true, free_slots(worker)}; }

bool simulated_workers::offer(const v1::Worker& worker) {
  v1::Command command;
  v1::OfferSlots& slots = *command.mutable_offer_slots();
  slots.set_worker_id(worker.id());
  slots.set_session(worker.session());
  slots.set_free_slots(free_slots(worker_id{worker.id()}));
  slots.set_slots(slots.free_slots() + worker.spec().grants_max());
  const v1::Outcome outcome = on_.node.apply(std::move(command), "offer the slots of " + worker.spec().name());
  return outcome.count() > 0 || on_.node.rules().rows_written() > 0;
}

void simulated_workers::add_files(const v1::TaskSpec& spec, const std::string& result, v1::TaskReport& to) {
  auto& files = to.has_failed() ? *to.mutable_failed()->mutable_files() : *to.mutable_completed()->mutable_files();
  for (const v1::OutputSpec& output : spec.outputs()) {
    if ((to.has_failed() && !output.is_always()) || (output.is_optional() && on_.random.is_one_in(2))) continue;
    v1::NamedFile& made = *files.Add();
    made.set_name(output.name());
    *made.mutable_file() = on_.store.upload();
  }
  if (on_.random.is_one_in(2)) return;  // not every worker lists the files that its result names
  for (const std::string& tree : trees_named_in(result)) {
    const auto stored = core::read_tree(on_.node.tables(), tree);
    if (!stored) continue;
    v1::FileRef& file = *files.Add()->mutable_file();
    file.set_tree(tree);
    file.set_bytes(stored->bytes());
  }
}

function_move simulated_workers::outcome_of(const v1::TaskSpec& spec) {
  dice& random = on_.random;
  const bool fails = random.wants("failure", 7);
  std::string result = fails && random.is_one_in(2) ? "" : on_.value(shape_asked_by(spec));
  if (spec.type() == "process") result = process_result(random, result, fails ? 1 : 0);
  if (spec.content_type() == input_list_type && !random.is_one_in(10)) result = fingerprints_for(random, spec);
  function_move move;
  if (fails) {
    v1::TaskReport::Failed& failed = *move.report.mutable_failed();
    failed.set_message("failed on purpose");
    failed.set_is_retryable(random.is_one_in(2));
    failed.set_result(result);
    // Without an exception, a workflow waits for an operator.
    if (spec.type() == "function" && !random.is_one_in(3)) failed.mutable_error()->set_type("ValueError");
    if (random.is_one_in(8)) failed.set_hold_limits_ms(500);
    move.action = failed.is_retryable() ? "fails, with a retry, and leaves " : "fails, and leaves ";
  } else {
    move.report.mutable_completed()->set_result(result);
    move.action = "completes with ";
  }
  move.action += excerpt(result);
  add_files(spec, result, move.report);
  for (const v1::NamedFile& made : fails ? move.report.failed().files() : move.report.completed().files())
    move.action += concat({" and the file '", made.name(), "' ", made.file().tree()});
  return move;
}

function_move simulated_workers::next_move(const held_attempt& held) {
  dice& random = on_.random;
  const v1::TaskSpec& spec = held.assignment.spec();
  function_move move;
  if (!held.has_started && random.is_one_in(2)) {
    move.report.mutable_started();
    move.action = "starts";
  } else if (held.is_revoked && random.is_one_in(spec.type() == "function" ? 4 : 2)) {
    move.report.mutable_canceled();
    move.action = "stops";
  } else if (!held.has_started && random.wants("return", 20)) {
    move.report.mutable_returned()->set_is_untouched(random.is_one_in(2));
    move.action = "is given back";
  } else if (spec.type() == "function" && random.wants("bug", 10)) {
    move.report.mutable_parked()->set_message("a bug on purpose");
    move.report.mutable_parked()->set_is_retryable(true);
    move.action = "meets a bug";
  } else if (spec.type() == "function" && random.wants("readers", 4)) {
    move = functions_.tell_readers(held.assignment.task_id());
  } else {
    auto next = spec.type() == "function" ? functions_.next_move(held.assignment.task_id()) : std::nullopt;
    move = next ? *std::move(next) : outcome_of(spec);
  }
  return move;
}

void simulated_workers::report(std::size_t index) {
  function_move move = next_move(attempts_.at(index));
  const std::uint64_t task = attempts_.at(index).assignment.task_id();
  v1::Command command;
  command.set_reporting_worker_id(attempts_.at(index).worker);
  v1::TaskReport& said = *command.mutable_report() = std::move(move.report);
  said.set_task_id(task);
  said.set_attempt(attempts_.at(index).assignment.attempt());
  if (said.record().has_call()) on_.front.prepare_call(command);
  const bool goes_on = said.has_started() || said.has_record() || said.has_emit();
  const v1::Outcome outcome = on_.node.apply(command, id_text(task) + " " + move.action);
  held_attempt& held = attempts_.at(index);
  held.has_started = true;
  if (is_ok(outcome.status())) {
    if (said.has_restarted()) on_.log.count("function restart");
    if (said.has_emit()) on_.log.count("emit");
    if (!said.journal().published().empty()) on_.log.count("publish");
    if (!goes_on) attempts_.erase(attempts_.begin() + static_cast<std::ptrdiff_t>(index));
    return;
  }
  // As a real worker does, it ends an attempt whose report is refused.
  said.mutable_failed()->set_message("the report was refused");
  if (said.has_journal()) said.mutable_journal()->clear_published();
  attempts_.erase(attempts_.begin() + static_cast<std::ptrdiff_t>(index));
  on_.node.apply(std::move(command), id_text(task) + " gives up");
}

void simulated_workers::offer_one() { offer(on_.random.element_of(workers_)); }

void simulated_workers::report_one() {
  if (!attempts_.empty()) report(on_.random.below(attempts_.size()));
}

void simulated_workers::crash_one() {
  v1::Worker& worker = workers_.at(on_.random.below(workers_.size()));
  if (on_.random.is_one_in(2)) {
    v1::Command command;
    command.mutable_end_worker()->set_worker_id(worker.id());
    command.mutable_end_worker()->set_is_lost(true);
    if (on_.node.require(std::move(command), "lose the worker " + worker.spec().name()).count() > 0)
      on_.log.count("worker lost");
  }
  enroll(worker);
}

bool simulated_workers::work() {
  bool has_worked = false;
  for (const v1::Worker& worker : workers_) has_worked = offer(worker) || has_worked;
  has_worked = has_worked || !attempts_.empty();
  for (std::size_t count = attempts_.size(); count > 0; --count) report_one();
  return has_worked;
}

bool simulated_workers::upgrade() {
  if (std::exchange(is_upgraded_, true)) return false;
  for (v1::Worker& worker : workers_) {
    worker.mutable_spec()->add_capabilities("rare");
    worker.mutable_spec()->set_supports_files(true);
    if (worker.spec().resources().empty()) worker.mutable_spec()->add_features("output_globs");
    set_pools(*worker.mutable_spec(), {{"cpus", "16"}, {"gpus", "[0-1]"}, {"memory", "64GiB"}});
    enroll(worker);
  }
  return true;
}

void simulated_workers::deregister() {
  for (const v1::Worker& worker : workers_) {
    v1::Command command;
    command.mutable_end_worker()->set_worker_id(worker.id());
    on_.node.require(std::move(command), "stop the worker " + worker.spec().name());
  }
}

}  // namespace hive::test::mixed
