#include "core/durable/questions.hpp"

#include <algorithm>

#include "core/tables/content_hash.hpp"

namespace hive::core {
namespace {

/// Part of the rules. The status must stay small.
constexpr int question_names_max = 64;

std::uint32_t hash_of_question(const v1::JournalKey& approval) {
  content_hash hash;
  hash.add(approval.name());
  return static_cast<std::uint32_t>(hash.value());
}

/// The size of the history if the name is not in it.
int index_of_question(const v1::QuestionHistory& history, const v1::JournalKey& approval) {
  const auto& hashes = history.name_hashes();
  return static_cast<int>(std::find(hashes.begin(), hashes.end(), hash_of_question(approval)) - hashes.begin());
}

void count_question(v1::QuestionHistory& history, const v1::JournalKey& approval) {
  const int index = index_of_question(history, approval);
  const std::uint32_t times = index < history.times_size() ? history.times(index) : 0;
  if (times != 0 || history.times_size() == question_names_max) {
    const int removed = times != 0 ? index : 0;
    history.mutable_name_hashes()->erase(history.name_hashes().begin() + removed);
    history.mutable_times()->erase(history.times().begin() + removed);
  }
  history.add_name_hashes(hash_of_question(approval));
  history.add_times(times + 1);
}

}  // namespace

void announce_question(const open_journal& journal, const v1::JournalEntry& approval) {
  context& on = journal.on;
  emit_task(on, event_name::task_approval_requested, journal.id, journal.status,
            {.message = user_text(counted_name(approval.key())), .due_unix_ms = approval.due_unix_ms()});
  on.out.events.back().mutable_task()->set_question_id(question_id(approval));
  count_question(*journal.status.mutable_questions(), approval.key());
}

bool may_mean_earlier_question(const open_journal& journal, const v1::JournalKey& approval,
                               const v1::JournalKey& named) {
  const v1::QuestionHistory& history = journal.status.questions();
  const int index = index_of_question(history, approval);
  const std::uint32_t times = index < history.times_size() ? history.times(index) : 1;
  // A count is exact as long as the journal still has every question of this name.
  if (named.count() != 0)
    return times > approval.count() && !journal.find(make_journal_key(approval.kind(), approval.name(), times));
  return times > 1 || approval.count() > 1 || (named.name().empty() && history.times_size() > 1);
}

}  // namespace hive::core
