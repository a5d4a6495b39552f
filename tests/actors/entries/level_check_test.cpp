#include "actors/entries/level_check.hpp"

#include <catch2/catch.hpp>

#include <google/protobuf/text_format.h>

#include "core/state/rules_level.hpp"

using namespace hive;

TEST_CASE("below rules level 20 a worker's newer fields are refused by name") {
  std::vector<std::pair<v1::Command, std::string>> cases{
      {{}, "spec.grace_ms"}, {{}, "spec.metadata"}, {{}, "failed.error"}, {{}, "failed.retry_after_ms"}};
  cases[0].first.mutable_register_worker()->mutable_spec()->set_grace_ms(5'000);
  cases[1].first.mutable_register_worker()->mutable_spec()->set_metadata("{}");
  cases[2].first.mutable_report()->mutable_failed()->mutable_error()->set_type("E");
  cases[3].first.mutable_report()->mutable_failed()->set_retry_after_ms(5'000);
  for (auto& one : cases) {
    const error refusal = fit_to_level(one.first, core::level_19).value_or(error{});
    CHECK(refusal.code == errc::invalid_argument);
    CHECK(refusal.field == (one.first.has_register_worker() ? std::string{rules_level_field} : one.second));
    CHECK(refusal.message.starts_with(one.second) == one.first.has_register_worker());
    CHECK_FALSE(fit_to_level(one.first, core::level_20).has_value());
  }
}

TEST_CASE("below rules level 20 a worker registers without the modules of its types") {
  v1::Command command;
  command.mutable_register_worker()->mutable_spec()->add_type_modules()->set_key("send");
  CHECK_FALSE(fit_to_level(command, core::level_20).has_value());
  CHECK(command.register_worker().spec().type_modules_size() == 1);
  CHECK_FALSE(fit_to_level(command, core::level_19).has_value());
  CHECK(command.register_worker().spec().type_modules().empty());
}

TEST_CASE("below rules level 22 the newer fields of tasks, bulk filters and plans are refused by name") {
  const auto [text, field] = GENERATE(table<std::string, std::string>({
      {"create_task { spec { retention { failed_ms: 1000 } } }", "retention"},
      {"set_queue { queue { retention { failed_ms: 1000 } } }", "retention"},
      {"set_schedule { spec { task { retention { failed_ms: 1000 } } } }", "retention"},
      {"report { record { call { task { retention { failed_ms: 1000 } } } } }", "retention"},
      {"start_bulk_change { change { filter { reasons: REASON_RETRY_BACKOFF } } }", "reasons"},
      {"start_bulk_change { change { filter { error_contains: 'x' } } }", "error_contains"},
      {"start_bulk_change { change { filter { ran_on_version: 'v1' } } }", "ran_on_version"},
      {"start_bulk_change { change { filter { min_failures: 1 } } }", "min_failures"},
      {"start_bulk_change { change { filter { with_retried: true } } }", "with_retried"},
      {"create_plan { begin { document { has_guarded_steps: true } } }", "has_guarded_steps"},
      {"create_plan { begin { documents { plans { head { has_hermetic_cache: true } } } } }", "has_hermetic_cache"},
      {"begin_plan { documents { head { parameters { external: FINGERPRINT_METADATA } } } }", "external"},
      {"append_steps { steps { task { input_files { external: '/data' } } } }", "external"},
      {"append_steps { steps { task { input_files { keeps_name: true } } } }", "keeps_name"},
      {"create_task { spec { fan_out { group_by: 'id' } } }", "group_by"},
  }));
  v1::Command command;
  REQUIRE(google::protobuf::TextFormat::ParseFromString(text, &command));
  const error refusal = fit_to_level(command, 21).value_or(error{});
  CHECK(refusal.field == field);
  CHECK(refusal.code == (command.has_report() ? errc::invalid_argument : errc::failed_precondition));
  CHECK_FALSE(fit_to_level(command, 22).has_value());
}

TEST_CASE("below rules level 21 requests, starts, published values and streams are refused by name") {
  const auto [text, field] = GENERATE(table<std::string, std::string>({
      {"signal_task { is_request: true }", "is_request"},
      {"signal_task { start {} }", "start"},
      {"report { emit {} }", "emit"},
      {"report { record { reply {} } }", "record.reply"},
      {"report { record { step { error_fields: '{}' } } }", "record.step.error_fields"},
      {"report { completed {} journal { published {} } }", "journal.published"},
      {"report { suspended { cached_number: 1 } }", "suspended.cached_number"},
  }));
  v1::Command command;
  REQUIRE(google::protobuf::TextFormat::ParseFromString(text, &command));
  CHECK(fit_to_level(command, core::level_19).has_value());
  CHECK(fit_to_level(command, core::level_20).value_or(error{}).field == field);
  CHECK_FALSE(fit_to_level(command, core::level_21).has_value());
}

TEST_CASE("below rules level 21 no task enters the log with its module") {
  std::vector<v1::Command> commands(5);
  const std::vector<v1::TaskSpec*> specs{
      commands[0].mutable_create_task()->mutable_spec(), commands[1].mutable_create_plan()->add_steps()->mutable_task(),
      commands[2].mutable_create_plan()->mutable_begin()->mutable_documents()->add_plans()->add_steps()->mutable_task(),
      commands[3].mutable_set_schedule()->mutable_spec()->mutable_task(),
      commands[4].mutable_report()->mutable_record()->mutable_call()->mutable_task()};
  for (std::size_t i = 0; i < commands.size(); ++i) {
    INFO(i);
    const std::string without = commands[i].SerializeAsString();
    specs[i]->set_type_module("billing");
    CHECK_FALSE(fit_to_level(commands[i], core::level_21).has_value());
    CHECK(specs[i]->type_module() == "billing");
    CHECK_FALSE(fit_to_level(commands[i], core::level_20).has_value());
    CHECK(commands[i].SerializeAsString() == without);
  }
}

TEST_CASE("below rules level 21 the journal fields of workflows are refused by name") {
  const auto [text, field] = GENERATE(table<const char*, const char*>({
      {"record { open {} }", "record.open"},
      {"record { withdraw {} }", "record.withdraw"},
      {"record { send {} }", "record.send"},
      {"record { digest: 'd' }", "record.digest"},
      {"record { position: 1 }", "record.position"},
      {"record { is_marker: true }", "record.is_marker"},
      {"record { is_inserted: true }", "record.is_inserted"},
      {"record { is_shielded: true }", "record.is_shielded"},
      {"suspended { position: 1 }", "suspended.position"},
      {"suspended { shielded_signals {} }", "suspended.shielded_signals"},
      {"failed {} journal { rejected_signal {} }", "journal.rejected_signal"},
  }));
  v1::Command command;
  REQUIRE(google::protobuf::TextFormat::ParseFromString(text, command.mutable_report()));
  const error refusal = fit_to_level(command, core::level_20).value_or(error{});
  CHECK(refusal.code == errc::invalid_argument);
  CHECK(refusal.field == field);
  CHECK_FALSE(fit_to_level(command, core::level_21).has_value());
}

TEST_CASE("a listing that is too large for members of release 1.1.0 stays out of their log") {
  v1::Command command;
  command.mutable_change_files()->mutable_add_tree()->add_entries()->set_path(std::string(4 << 20, 'a'));
  CHECK(fit_to_level(command, core::level_20).value_or(error{}).code == errc::failed_precondition);
  CHECK_FALSE(fit_to_level(command, core::level_21).has_value());
}

TEST_CASE("below rules level 21 a task's newer fields are refused by name, but a worker may declare features") {
  for (const auto& [fields, name] : {std::pair{"outputs { is_glob: true }", "is_glob"},
                                     std::pair{"outputs {} outputs { path_template: 'a' }", "path_template"},
                                     std::pair{"worker_features: 'a'", "worker_features"}}) {
    v1::Command command;
    REQUIRE(google::protobuf::TextFormat::ParseFromString(fields,
                                                          command.mutable_create_plan()->add_steps()->mutable_task()));
    CHECK(fit_to_level(command, core::level_20).value_or(error{}).field == name);
    CHECK_FALSE(fit_to_level(command, core::level_21).has_value());
  }
  v1::Command registration;
  registration.mutable_register_worker()->mutable_spec()->add_features("output_globs");
  CHECK_FALSE(fit_to_level(registration, core::level_20).has_value());
}

TEST_CASE("below rules level 20 an event's metadata is refused by name") {
  v1::Command command;
  command.mutable_publish_event()->mutable_task()->set_metadata("{}");
  CHECK(fit_to_level(command, core::level_19).value_or(error{}).field == "metadata");
}

TEST_CASE("below rules level 22 its run option and its records are refused by name") {
  std::vector<std::pair<v1::Command, std::string>> cases{
      {{}, "is_guarded"}, {{}, "deliver"}, {{}, "undo"}, {{}, "is_persistent"}, {{}, "dropped_message"}};
  cases[0].first.mutable_register_worker()->mutable_spec()->add_workflows()->set_is_guarded(true);
  cases[1].first.mutable_report()->mutable_record()->mutable_deliver();
  cases[2].first.mutable_report()->mutable_record()->mutable_undo();
  cases[3].first.mutable_report()->mutable_record()->mutable_step()->set_is_persistent(true);
  cases[4].first.mutable_report()->mutable_record()->mutable_step()->set_dropped_message("signal go");
  for (auto& one : cases) {
    CHECK_THAT(fit_to_level(one.first, core::level_21).value_or(error{}).field, Catch::EndsWith(one.second));
    CHECK_FALSE(fit_to_level(one.first, core::level_22).has_value());
  }
}

TEST_CASE("below rules level 22 a plain task enters the log as before, and a conditional pause is refused") {
  v1::Command command;
  v1::RetryPolicy& retry = *command.mutable_create_task()->mutable_spec()->mutable_retry();
  retry.set_has_default_attempts(true);
  for (const std::uint32_t level : {22U, 21U}) {
    CHECK_FALSE(fit_to_level(command, level).has_value());
    CHECK(retry.has_default_attempts() == (level == 22));
  }
  command.mutable_pause_schedule()->set_is_automatic(true);
  CHECK_FALSE(fit_to_level(command, 22).has_value());
  CHECK(fit_to_level(command, 21).value().field == "is_automatic");
}
