// Versions that word their messages differently agree. Both tests run commands of every kind, so they also cover
// messages and tables that are added later.
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <array>
#include <catch2/catch.hpp>
#include <functional>
#include <memory>
#include <regex>
#include <set>

#include "core/checker/check.hpp"
#include "core/records/event_rows.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/forwarding_reader.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/worded_rows.hpp"
#include "tests/core/model/generated_history.hpp"
#include "tests/core/plans/flagged_plans.hpp"

using namespace hive;
using namespace hive::core;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

namespace {

constexpr std::uint64_t worded_histories = 40;
constexpr int worded_history_commands = 300;

/// Tables that pass each row through a function before they store it.
class filtered_tables final : public forwarding_reader<filtered_tables, table_transaction> {
 public:
  using filter = std::function<std::string(table, std::string_view key, std::string_view row)>;
  filtered_tables(const memory_tables& rows, filter change) : rows_(rows), change_(std::move(change)) {}

  [[nodiscard]] const memory_tables& source() const { return rows_; }
  void put(table where, std::string_view key, std::string_view value) override {
    if (where != table::event || !is_shared_event_row(value)) return rows_.put(where, key, change_(where, key, value));
    // Other words would split the rows elsewhere, so each event gets a row of its own here.
    scan_event_row(read_u64(key, 0), value, 0, [this](const v1::Event& event) {
      put(table::event, core::key{}.u64(event.seq()), event.SerializeAsString());
      return true;
    });
  }
  bool erase(table where, std::string_view key) override { return rows_.erase(where, key); }

 private:
  memory_tables rows_;
  filter change_;
};

/// Calls `visit` with each single string field that is set, at any depth, and returns the row as `visit` left it.
std::string visit_texts(table where, std::string_view row,
                        const std::function<void(Message&, const FieldDescriptor&)>& visit) {
  if (worded_record_of(where) == nullptr) return std::string{row};
  const std::unique_ptr<Message> record{worded_record_of(where)->New()};
  if (!record->ParseFromString(std::string{row})) FAIL("a row cannot be parsed");
  std::vector<Message*> open{record.get()};
  while (!open.empty()) {
    Message& next = *open.back();
    open.pop_back();
    const auto& access = *next.GetReflection();
    std::vector<const FieldDescriptor*> fields;
    access.ListFields(next, &fields);
    for (const FieldDescriptor* field : fields) {
      if (field->type() == FieldDescriptor::TYPE_STRING && !field->is_repeated()) visit(next, *field);
      if (field->message_type() == nullptr) continue;
      if (!field->is_repeated()) open.push_back(access.MutableMessage(&next, field));
      for (int i = 0; field->is_repeated() && i < access.FieldSize(next, field); ++i)
        open.push_back(access.MutableRepeatedMessage(&next, field, i));
    }
  }
  return record->SerializeAsString();
}

/// Stores each message of hive's in other words every time, as if the member were upgraded between any two writes.
struct rewording {
  std::string operator()(table where, std::string_view, std::string_view row) {
    return visit_texts(where, row, [this](Message& record, const FieldDescriptor& field) {
      const auto& access = *record.GetReflection();
      const FieldDescriptor* mark = record.GetDescriptor()->FindFieldByName(field.name() + "_wording");
      if (mark == nullptr || !access.HasField(record, mark)) return;
      const std::size_t user_bytes = static_cast<const v1::Wording&>(access.GetMessage(record, mark)).user_bytes();
      const std::string text = access.GetString(record, &field);
      const std::size_t length = 1 + random.below(random.is_one_in(4) ? 5000 : 50);
      access.SetString(&record, &field, std::string(length, '~') + text.substr(text.size() - user_bytes));
      fields.insert(field.full_name());
    });
  }

  test::random_source random{1};
  std::set<std::string> fields;
};

/// Rules level 23 stores these without a mark, so other words need a feature. All but the first are an item's
/// `output_error`, which expressions can copy. Add no more.
constexpr std::string_view unmarked_texts =
    "an external input changed or could not be checked while the plan ran: /data/ref\n"
    "the output of item n0 cannot be read: invalid JSON at byte 2: unexpected text after the value\n"
    "is not UTF-8; encode it as text, or pass the data as a file\n";

/// Collects the texts that count in the digest although no command brought them.
struct text_tracing {
  std::string operator()(table where, std::string_view key, std::string_view row) {
    const std::string compared = without_wording(where, row);
    visit_texts(where, compared, [this](Message& record, const FieldDescriptor& field) {
      const std::string text = record.GetReflection()->GetString(record, &field);
      if (is_entry_summary(text)) commands += text;
      if (!is_identifier(field) && commands.find(text) == std::string::npos)
        strays.insert(field.full_name() + ": " + text);
    });
    find_phrases(where, key);
    find_phrases(where, compared);
    return std::string{row};
  }

  /// The message of task.recorded, such as "step work#2 completed", and the names of entries and signals in other
  /// messages, such as "step undo: no route" and "go: 1, stop: 2". Their form never changes.
  static bool is_entry_summary(const std::string& text) {
    static const std::regex form{R"((step|sleep|approval|signal|call|ask) [\w.:]+(#\d+)?)"
                                 R"((: no route| (open|completed|failed|timed_out|canceled|withdrawn))?)"
                                 R"(|\w+: \d+(, \w+: \d+)*)"};
    return text.size() < 100 && text.contains(' ') && std::regex_match(text, form);
  }
  /// Fields that hive fills with names, hashes or numbers, which never change.
  static bool is_identifier(const FieldDescriptor& field) {
    static const std::set<std::string> names{"name", "code", "type", "by", "created_by", "revision", "command"};
    static const std::set<std::string> computed{
        "hive.v1.CacheStatus.key",          "hive.v1.ResourceShare.amount",    "hive.v1.FingerprintList.digest",
        "hive.v1.FirstFailure.error_group", "hive.v1.PastAttempt.error_group", "hive.v1.SignalOrigin.idempotency_key",
        "hive.v1.TaskEvent.question_id"};
    return names.contains(field.name()) || computed.contains(field.full_name());
  }
  /// Two words in a row, such as "ker was". This needs no schema, so it covers every table.
  void find_phrases(table where, std::string_view bytes) {
    const auto is_letter = [](char one) { return one >= 'a' && one <= 'z'; };
    for (auto at = bytes.find(' ', 3); at != std::string_view::npos; at = bytes.find(' ', at + 1)) {
      const std::string_view phrase = bytes.substr(at - 3, 7);
      const bool is_creator = phrase.starts_with("ule ");    // "schedule NAME"
      const bool is_filled_in = phrase.starts_with("tle ");  // the grammar's "title ${{ VALUE }}"
      if (std::count_if(phrase.begin(), phrase.end(), is_letter) < 6 || is_creator || is_filled_in) continue;
      if (phrase == "run tas") continue;                                // the sender "run task-ID"
      if (where == table::sender_key && phrase == "oon req") continue;  // a signal's name, and then its value
      // Without the last letter, which may be the tag of the next field.
      if (commands.find(phrase.substr(0, 6)) == std::string::npos)
        strays.insert(std::string{table_names.at(static_cast<std::size_t>(where))} + ": " + std::string{phrase});
    }
  }

  std::string commands;  // serialized
  std::set<std::string> strays;
};

/// Random commands rarely answer an approval before it waits, so each history begins with these two.
v1::Command plan_with_approval() {
  v1::Command command;
  REQUIRE(google::protobuf::TextFormat::ParseFromString(R"(create_plan {
      begin { step_count: 2 edge_count: 1 }
      steps { step { name: "a" } task { type: "t" } }
      steps { step { name: "b" needs: 0 needs_no_worker: true wait { is_approval: true allows_early_answer: true } }
              task { type: "t" } } })",
                                                        &command));
  test::set_plan_flags(command);
  return command;
}
v1::Command early_answer(const v1::Outcome& plan) {
  v1::Command command;
  command.mutable_update_task_status()->set_task_id(plan.first_step_task_id() + 1);
  command.mutable_update_task_status()->set_state(v1::TASK_STATE_FAILED);
  command.mutable_update_task_status()->set_message("not today");
  return command;
}

/// Random commands rarely bring a durable function to its total timeout either.
void time_out_a_function(const std::function<v1::Outcome(const v1::Command&)>& apply, std::int64_t now_unix_ms) {
  const auto apply_text = [&](const std::string& text) {
    v1::Command command;
    REQUIRE(google::protobuf::TextFormat::ParseFromString(text, &command));
    command.set_time_unix_ms(now_unix_ms += 10);
    return apply(command);
  };
  const auto task = apply_text(R"(create_task { spec { type: "late" timeouts { total_ms: 35 } } })");
  const auto worker = apply_text(R"(register_worker { spec { name: "late" slots: 1 task_types: "late" } })");
  const std::string worker_id = std::to_string(worker.id());
  apply_text("offer_slots { session: 1 slots: 1 worker_id: " + worker_id + " }");
  apply_text("reporting_worker_id: " + worker_id + " report { task_id: " + std::to_string(task.id()) +
             R"( attempt: 1 record { key { kind: KIND_SLEEP name: "nap" count: 1 } wait { duration_ms: 1000 } } })");
  apply_text("tick { limit: 100 }");
}

/// Nor do they often use up the attempts of a guarded run, and then cut its cleanup short, or retry in bulk
/// a run whose step has an unknown outcome.
void stall_a_run(const std::function<v1::Outcome(const v1::Command&)>& apply, std::int64_t now_unix_ms) {
  const auto apply_text = [&](const std::string& text) {
    v1::Command command;
    REQUIRE(google::protobuf::TextFormat::ParseFromString(text, &command));
    command.set_time_unix_ms(now_unix_ms += 1000);
    return std::to_string(apply(command).id());
  };
  const auto task =
      apply_text(R"(create_task { spec { type: "slow" timeouts { run_ms: 500 } retry { max_attempts: 1 } } })");
  const auto worker = apply_text(R"(register_worker { spec { name: "slow" slots: 1 task_types: "slow" journal_level: 22
      workflows { type: "slow" is_structured: true is_guarded: true } } })");
  const std::string report = "reporting_worker_id: " + worker + " report { task_id: " + task + " attempt: 1 ";
  apply_text("offer_slots { session: 1 slots: 1 worker_id: " + worker + " }");
  apply_text(report + R"(record { key { kind: KIND_STEP name: "book" count: 1 } open { } } })");
  apply_text("tick { limit: 100 }");
  apply_text(report + "canceled { } }");
  apply_text("cancel_task { task_id: " + task + " }");
  apply_text("cancel_task { task_id: " + task + " is_immediate: true }");
  const auto other = apply_text(R"(create_task { spec { type: "slow" } })");
  apply_text("offer_slots { session: 1 slots: 1 worker_id: " + worker + " }");
  const std::string other_report = "reporting_worker_id: " + worker + " report { task_id: " + other + " attempt: 1 ";
  apply_text(other_report + R"(record { key { kind: KIND_STEP name: "book" count: 1 }
      step { outcome: OUTCOME_FAILED error { type: "OutcomeUnknown" } } } })");
  apply_text("update_task_status { task_id: " + other + " state: TASK_STATE_FAILED force: true }");
  apply_text(R"(start_bulk_change { change { action: ACTION_RETRY filter { type: "slow" } } })");
  apply_text("tick { limit: 100 }");
}

/// Nor do they often complete a cached step with a warning.
void warn_of_a_cached_step(const std::function<v1::Outcome(const v1::Command&)>& apply, std::int64_t now_unix_ms) {
  const auto apply_text = [&](const std::string& text) {
    v1::Command command;
    REQUIRE(google::protobuf::TextFormat::ParseFromString(text, &command));
    command.set_time_unix_ms(now_unix_ms);
    test::set_plan_flags(command);
    return apply(command);
  };
  const auto plan = apply_text(R"(create_plan { begin { step_count: 1 }
      steps { step { name: "a" is_cached: true } task { type: "cached" cache {} } } })");
  const auto worker =
      std::to_string(apply_text(R"(register_worker { spec { name: "cached" slots: 1 task_types: "cached" } })").id());
  apply_text("offer_slots { session: 1 slots: 1 worker_id: " + worker + " }");
  apply_text("reporting_worker_id: " + worker + " report { task_id: " + std::to_string(plan.first_step_task_id()) +
             R"( attempt: 1 completed { cache_warning: "reads /data" } })");
}

/// The text fields below `type` that have a v1::Wording beside them.
void find_worded_fields(const google::protobuf::Descriptor& type, std::set<std::string>& found,
                        std::set<std::string> above = {}) {
  if (!above.insert(type.full_name()).second) return;  // a message can contain its own type
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    if (field.message_type() == nullptr) continue;
    if (field.message_type() != v1::Wording::descriptor()) {
      find_worded_fields(*field.message_type(), found, above);
      continue;
    }
    INFO(field.full_name());
    CHECK((field.number() >= wording_field_first && field.number() <= wording_field_last));
    REQUIRE(field.name().ends_with("_wording"));
    found.insert(field.full_name().substr(0, field.full_name().rfind('_')));
  }
}

}  // namespace

TEST_CASE("a member that words every message differently answers and digests the same") {
  test::command_grammar grammar;
  rewording other_words;
  for (std::uint64_t seed = 1; seed <= worded_histories; ++seed) {
    test::generated_history history{grammar, seed};
    history.apply(test::raise_command(rules_level_max));
    filtered_tables tables{history.tables(), std::ref(other_words)};
    machine member;
    REQUIRE(member.load(tables));
    const auto apply_to_both = [&](const v1::Command& command) {
      effects out;
      v1::Outcome outcome = member.apply(command, tables, out);
      member.flush(tables);
      const bool is_same = outcome.status().code() == history.apply(command).status().code() &&
                           tables.get(table::meta, "digest") == history.tables().get(table::meta, "digest");
      if (!is_same) FAIL("seed " << seed << ": " << command.DebugString());
      return outcome;
    };
    apply_to_both(early_answer(apply_to_both(plan_with_approval())));
    time_out_a_function(apply_to_both, history.generate().time_unix_ms());
    if (seed % 10 == 0) {
      stall_a_run(apply_to_both, history.now_unix_ms() + 1000);
      warn_of_a_cached_step(apply_to_both, history.now_unix_ms());
    }
    for (int i = 0; i < worded_history_commands; ++i) apply_to_both(history.generate());
    CHECK(check(tables).violations_size() == 0);
  }
  std::set<std::string> worded;
  for (std::size_t i = 0; i < table_count; ++i) {
    if (const Message* record = worded_record_of(static_cast<table>(i)))
      find_worded_fields(*record->GetDescriptor(), worded);
  }
  CHECK(other_words.fields == worded);  // the commands reach them all
}

TEST_CASE("every text in the digest came from a command") {
  test::command_grammar grammar;
  text_tracing traced;
  for (std::uint64_t seed = 1; seed <= worded_histories; ++seed) {
    test::generated_history history{grammar, seed};
    history.apply(test::raise_command(rules_level_max));
    traced.commands = unmarked_texts;
    filtered_tables tables{history.tables(), std::ref(traced)};
    machine member;
    REQUIRE(member.load(tables));
    for (int i = 0; i < worded_history_commands; ++i) {
      const v1::Command command = history.generate();
      traced.commands += command.SerializeAsString();
      history.apply(command);
      effects out;
      member.apply(command, tables, out);
    }
  }
  INFO("Store these with hive_text() (core/state/machine_state.hpp), in a field that has a v1::Wording beside it.");
  CHECK(traced.strays == std::set<std::string>{});
}
