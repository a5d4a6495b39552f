#pragma once

#include <catch2/catch.hpp>

#include <string>
#include <vector>

#include "base/plan_flags.hpp"
#include "core/checker/check.hpp"
#include "core/machine/logged_entry.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/memory_tables.hpp"
#include "migration/conversion.hpp"
#include "replication/log/table_log_store.hpp"

namespace hive::test {

/// The flags with which release 1.4.0 stored a plan.
enum class stored_as : std::uint8_t { no_edition, edition_2027, edition_2028 };

/// Tables in memory at the rules level of release 1.4.0, and a machine on them.
class old_data {
 public:
  old_data() {
    REQUIRE(rules.load(tables));
    v1::Command raise;
    raise.mutable_raise_rules()->set_level(core::rules_level_min);
    applied(raise);
  }

  v1::Outcome apply(v1::Command command) {
    command.set_time_unix_ms(now_unix_ms);
    out.clear();
    v1::Outcome outcome = rules.apply(command, tables, out);
    rules.flush(tables);
    return outcome;
  }

  v1::Outcome applied(const v1::Command& command) {
    v1::Outcome outcome = apply(command);
    INFO(outcome.status().message());
    REQUIRE(is_ok(outcome.status()));
    return outcome;
  }

  /// Makes the tables those of a cluster's only member.
  void found_cluster() {
    replication::table_log_store log{tables};
    REQUIRE(replication::found_cluster(log, {{{replication::node_id{1}, "127.0.0.1:9"}}}));
  }

  static std::string entry_of(v1::Command command) {
    command.set_time_unix_ms(now_unix_ms);
    v1::CommandBatch batch;
    *batch.add_commands() = std::move(command);
    batch.mutable_verdict();
    return std::string(core::entry_head_bytes, '\0') + batch.SerializeAsString();
  }

  /// Appends an entry to the log without applying it.
  void append(const v1::Command& command) {
    replication::table_log_store log{tables};
    log.append(log.load().last + 1, std::make_shared<const replication::log_entry>(replication::log_entry{
                                        1, replication::entry_type::command, entry_of(command)}));
  }

  /// One row in each transaction. Loads the machine again.
  void convert() {
    REQUIRE(migration::is_old(tables));
    while (migration::is_old(tables)) migration::convert_next(tables, {.transaction_bytes = 1});
    const v1::CheckResponse checked = core::check(tables);
    for (const std::string& violation : checked.violations()) FAIL_CHECK(violation);
    REQUIRE(rules.load(tables));
  }

  /// Registers a worker that can run everything.
  v1::Worker register_worker() {
    v1::Command command;
    v1::WorkerSpec& spec = *command.mutable_register_worker()->mutable_spec();
    spec.set_name("w");
    spec.set_slots(64);
    spec.set_supports_files(true);
    for (const char* name : {"background_wait", "external_inputs", "guarded_inputs", "guarded_steps"})
      spec.add_features(name);
    return applied(command).worker();
  }

  static v1::Command offer_to(const v1::Worker& worker) {
    v1::Command command;
    command.mutable_offer_slots()->set_worker_id(worker.id());
    command.mutable_offer_slots()->set_session(worker.session());
    command.mutable_offer_slots()->set_slots(64);
    return command;
  }

  /// The ids of the tasks that an offer leases.
  std::vector<std::uint64_t> lease(const v1::Worker& worker) {
    applied(offer_to(worker));
    std::vector<std::uint64_t> ids;
    for (const auto& made : out.assignments) ids.push_back(made.message.task_id());
    return ids;
  }

  static constexpr std::int64_t now_unix_ms = 1'800'000'000'000;
  core::memory_tables tables;
  core::machine rules;
  core::effects out;
};

inline void set_flags(v1::PlanDocument& head, stored_as how) {
  head.set_is_strict(how != stored_as::no_edition);
  head.set_has_guarded_steps(how != stored_as::no_edition);
  head.set_has_hermetic_cache(how != stored_as::no_edition);
  head.set_has_guarded_inputs(how == stored_as::edition_2028);
}

/// Validates the document, and gives the result the flags of an earlier release.
inline v1::CreatePlan prepare_as(stored_as how, v1::PlanDocument document) {
  set_flags(document, stored_as::edition_2028);
  v1::CreatePlan plan;
  v1::BeginPlan& begin = *plan.mutable_begin();
  begin.mutable_document()->set_name("p");
  begin.mutable_document()->set_result(document.result());
  auto checked = core::validate_plan(std::move(document), {});
  if (!checked) FAIL(to_string(checked.failure()));
  begin.set_step_count(static_cast<std::uint32_t>(checked->steps.size()));
  begin.set_edge_count(checked->edge_count);
  begin.mutable_document()->set_arguments(checked->arguments);
  *begin.mutable_documents() = checked->documents;
  for (v1::PlannedStep& step : checked->steps) *plan.add_steps() = std::move(step);
  set_flags(*begin.mutable_document(), how);
  set_flags(*begin.mutable_documents()->mutable_head(), how);
  for (v1::PreparedPlan& inner : *begin.mutable_documents()->mutable_plans()) set_flags(*inner.mutable_head(), how);
  return plan;
}

}  // namespace hive::test
