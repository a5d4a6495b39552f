#pragma once

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/workflows/workflow_attempt.hpp"

namespace hive::test {

/// A journal in memory, on which a test runs attempts of a changing workflow. A child completes at once with its
/// payload.
class fake_journal {
 public:
  using function = std::function<void(context&)>;

  fake_journal() {
    assignment.set_task_id(1);
    assignment.set_step_key_prefix("seed/0");
    assignment.set_journal_level(23);
    assignment.set_is_structured(true);
    assignment.set_is_guarded(true);
  }

  /// Runs one attempt as the session does, and returns its last report.
  v1::TaskReport run(const function& code) {
    log.clear();
    durable::replayer attempt{std::make_unique<link>(*this), /*replays_always=*/false};
    running_ = &attempt;
    const auto body = [&code](context& ctx, std::string_view /*input*/) { return code(ctx), std::string{"null"}; };
    try {
      detail::workflow_attempt{attempt, std::make_shared<const app_attempt>(attempt)}.run(body, /*is_backwards=*/false);
    } catch (const durable::suspended&) {  // NOLINT(bugprone-empty-catch): amend() knows why
    }
    running_ = nullptr;
    attempt.finish();
    v1::TaskReport report;
    report.mutable_completed();
    attempt.amend(report);
    if (!report.suspended().awaited().empty()) page().set_suspended_position(report.suspended().position());
    return report;
  }

  /// Adds a completed entry.
  v1::JournalEntry& add(const durable::entry_key& key, const std::string& value) {
    v1::JournalEntry& entry = entry_of(key);
    entry.set_outcome(v1::JournalEntry::OUTCOME_COMPLETED);
    entry.set_value(value);
    page().set_last_number(page().last_number() + 1);
    entry.set_number(page().last_number());
    return entry;
  }

  v1::JournalPage& page() { return *assignment.mutable_journal(); }
  /// Valid during run().
  [[nodiscard]] bool is_replaying() const { return running_->is_replaying(); }

  v1::TaskAssignment assignment;
  std::vector<v1::JournalRecord> records;  // of all attempts
  std::string log;                         // of the last attempt

 private:
  class link final : public durable::attempt_link {
   public:
    explicit link(fake_journal& journal) : journal_(journal), assignment_(journal.assignment) {}

    [[nodiscard]] const v1::TaskAssignment& assignment() const override { return assignment_; }
    std::vector<v1::TaskResultItem> ask(std::vector<v1::TaskReport> reports) override {
      std::vector<v1::TaskResultItem> items(reports.size());
      for (std::size_t i = 0; i < reports.size(); ++i)
        *items[i].mutable_journal() = journal_.apply(reports[i].record());
      return items;
    }
    result<v1::GetJournalResponse> read(const v1::GetJournalRequest&) override { return v1::GetJournalResponse{}; }
    void log(std::string_view text) override { journal_.log += text; }
    void retire_thread() override { throw std::logic_error("the handler keeps swallowing its suspension"); }
    [[nodiscard]] bool is_draining() const override { return false; }
    [[nodiscard]] bool is_full() const override { return true; }
    [[nodiscard]] bool is_over() const override { return false; }
    [[nodiscard]] std::stop_token stop_token() const override { return {}; }
    [[nodiscard]] std::optional<std::uint32_t> cancel_pending_at() const override { return std::nullopt; }

   private:
    fake_journal& journal_;
    const v1::TaskAssignment assignment_;
  };

  /// Adds an open entry if there is none.
  v1::JournalEntry& entry_of(const durable::entry_key& key) {
    for (v1::JournalEntry& entry : *page().mutable_entries()) {
      if (durable::entry_key::of(entry.key()) == key) return entry;
    }
    v1::JournalEntry& entry = *page().add_entries();
    *entry.mutable_key() = key.message();
    return entry;
  }

  v1::JournalAnswer apply(const v1::JournalRecord& record) {
    records.push_back(record);
    v1::JournalAnswer answer;
    if (record.has_key()) {
      const auto key = durable::entry_key::of(record.key());
      const std::string& value = record.has_call() ? record.call().task().payload() : record.step().value();
      v1::JournalEntry& entry = record.has_open() ? entry_of(key) : add(key, value);
      entry.set_digest(record.digest());
      entry.set_position(record.position());
      entry.set_is_marker(record.is_marker());
      entry.set_is_memo(record.is_memo());
      entry.set_is_inserted(record.is_inserted());
      *answer.mutable_entry() = entry;
    }
    for (const v1::JournalEntry& entry : page().entries()) {
      if (entry.number() != 0) *answer.add_closed() = entry;
    }
    answer.set_known_number(page().last_number());
    answer.set_last_number(page().last_number());
    return answer;
  }

  const durable::replayer* running_ = nullptr;
};

}  // namespace hive::test
