#include "tests/integration/support/entity_handler.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/calls/single_call.hpp"

namespace hive::test {
namespace {

constexpr std::uint32_t signals_per_task = 5;
constexpr std::int64_t idle_ms = 100;

v1::JournalKey entity_key(v1::JournalKey::Kind kind, const std::string& name, std::uint32_t count) {
  v1::JournalKey key;
  key.set_kind(kind);
  key.set_name(name);
  key.set_count(count);
  return key;
}

/// One attempt. A refusal or a lost node fails it, and the next one goes on from the journal.
class entity_attempt {
 public:
  entity_attempt(channel& node, task_context& task) : node_(node), task_(task) {
    v1::GetTasksRequest request;
    request.add_task_ids(task.id().value);
    worker_id_ = call(request).items(0).task().status().worker_id();
    read_journal(0);
  }

  std::string run() {
    std::string values;
    for (std::uint32_t count = 1; count <= signals_per_task; ++count) {
      const auto key = entity_key(v1::JournalKey::KIND_SIGNAL, "add", count);
      if (!find(key)) read_journal(0);
      if (!find(key)) read_journal(idle_ms);
      const auto signal = find(key);
      if (!signal) break;
      run_step(*signal);
      if (signal->is_request()) reply(*signal);
      values += (values.empty() ? "" : ",") + signal->value();
    }
    return "[" + values + "]";
  }

 private:
  template <class Request>
  response_to<Request> call(const Request& request) {
    auto response = ask(node_, request, repeat::always).get();
    if (!response) throw task_error(to_string(response.failure()));
    return std::move(*response);
  }

  void read_journal(std::int64_t wait_ms) {
    v1::GetJournalRequest request;
    request.set_task_id(task_.id().value);
    request.set_after(last_number_);
    request.set_wait_ms(wait_ms);
    const auto page = call(request);
    for (const v1::JournalEntry& entry : page.journal().entries()) {
      *entries_.Add() = entry;
      last_number_ = std::max(last_number_, entry.number());
    }
  }

  /// The latest state of the entry that has been read.
  [[nodiscard]] std::optional<v1::JournalEntry> find(const v1::JournalKey& key) const {
    for (auto at = entries_.rbegin(); at != entries_.rend(); ++at) {
      if (at->key().SerializeAsString() == key.SerializeAsString()) return *at;
    }
    return std::nullopt;
  }

  void send(v1::TaskReport report) {
    report.set_task_id(task_.id().value);
    report.set_attempt(static_cast<std::uint32_t>(task_.attempt().value));
    v1::ReportTasksRequest request;
    request.set_worker_id(worker_id_);
    *request.add_reports() = std::move(report);
    const v1::Status status = call(request).items(0).status();
    if (!is_ok(status)) throw task_error(to_string(to_error(status)));
  }

  void run_step(const v1::JournalEntry& signal) {
    const auto key = entity_key(v1::JournalKey::KIND_STEP, "handle", signal.key().count());
    const auto recorded = find(key);
    if (recorded && recorded->number() != 0) return;
    for (std::uint32_t try_number = recorded ? recorded->tries() + 1 : 1;; ++try_number) {
      for (std::uint32_t index = 0; index < 2; ++index) {
        v1::TaskReport report;
        v1::StreamEmit& emit = *report.mutable_emit();
        *emit.mutable_step() = key;
        emit.set_try_number(try_number);
        emit.set_first_index(index);
        emit.add_values(signal.value());
        send(std::move(report));
      }
      const bool fails = try_number == 1 && std::stoul(signal.value()) % 3 == 0;
      v1::TaskReport report;
      *report.mutable_journal()->add_taken_signals() = signal.key();
      *report.mutable_record()->mutable_key() = key;
      v1::JournalRecord::Step& step = *report.mutable_record()->mutable_step();
      step.set_outcome(fails ? v1::JournalEntry::OUTCOME_FAILED : v1::JournalEntry::OUTCOME_COMPLETED);
      step.set_try_number(try_number);
      step.set_is_retryable(fails);
      step.set_retry_after_ms(fails ? 1 : 0);
      send(std::move(report));
      if (!fails) return;
    }
  }

  void reply(const v1::JournalEntry& request) {
    const std::uint32_t count = request.key().count();
    v1::TaskReport report;
    v1::JournalRecord& record = *report.mutable_record();
    *record.mutable_key() = entity_key(v1::JournalKey::KIND_STEP, "add.reply:" + std::to_string(count), 1);
    *record.mutable_reply()->mutable_request() = request.key();
    record.mutable_reply()->set_value(request.value());
    v1::PublishedValue& last = *report.mutable_journal()->add_published();
    last.set_name("last");
    last.set_value(request.value());
    report.mutable_journal()->set_published_position(request.number());
    send(std::move(report));
  }

  channel& node_;
  task_context& task_;
  std::uint64_t worker_id_ = 0;
  google::protobuf::RepeatedPtrField<v1::JournalEntry> entries_;
  std::uint32_t last_number_ = 0;
};

}  // namespace

std::shared_ptr<worker_session> start_entity_worker(const worker_options& options) {
  const auto node = channel::open(options.connection.value()).value();
  const auto handler = [node](task_context& task) -> task_outcome {
    try {
      return entity_attempt{*node, task}.run();
    } catch (const task_error& refusal) {
      // The node takes a workflow's failure without a type for a crashed process.
      return task_failure{.message = refusal.what(), .result = {}, .error_type = "Refused"};
    }
  };
  // A hive::worker would park a run with a journal, and an app would compare the journal with its own calls.
  auto rules = std::make_shared<app_rules>();
  rules->workflows = {"entity"};
  auto session = std::make_shared<worker_session>(node, options, worker_session::handler_table{{"entity", handler}},
                                                  nullptr, rules);
  session->start();
  return session;
}

}  // namespace hive::test
