#include "tests/core/model/stream_checks.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/queries/message_queries.hpp"
#include "tests/core/model/model_answers.hpp"

namespace hive::test {
namespace {

constexpr std::uint64_t slow_reader_commands = 30;

/// Reads until the stream ends or has nothing more, and joins the pages.
result<v1::GetStreamResponse> follow(const core::table_reader& tables, std::uint64_t id, const std::string& unique_key,
                                     const std::string& after) {
  v1::GetStreamRequest request;
  request.set_task_id(id);
  request.set_unique_key(unique_key);
  request.set_after(after);
  for (v1::GetStreamResponse all;;) {
    const auto page = core::get_stream(tables, request);
    if (!page) return page;
    all.MergeFrom(*page);
    if (page->is_ended() || page->items().empty()) return all;
    expect(page->next_after() != request.after(), "a stream's reader does not advance");
    request.set_after(page->next_after());
  }
}

v1::GetStreamResponse required(const result<v1::GetStreamResponse>& read) {
  if (!read) throw mismatch{"a stream cannot be read: " + read.failure().message};
  return *read;
}

template <class Items>
std::vector<std::string> ids_of(const Items& items) {
  std::vector<std::string> ids;
  for (const v1::StreamItem& item : items) ids.push_back(item.id());
  return ids;
}

/// Every emitted value has come once and in order, and applying the discards leaves those of the other tries.
void compare_items(const std::vector<v1::StreamItem>& items, const model_messages& wanted) {
  std::vector<const v1::StreamItem*> view;
  std::size_t values = 0;
  std::ptrdiff_t discards = 0;
  for (const v1::StreamItem& item : items) {
    if (item.kind() == v1::StreamItem::KIND_DISCARD) {
      const auto dropped = std::erase_if(view, [&](const auto* one) { return one->try_id() == item.try_id(); });
      expect(dropped == item.index(), "a discard miscounts its try: " + item.ShortDebugString());
      ++discards;
      continue;
    }
    expect(values < wanted.emitted.size(), "nobody has emitted " + item.ShortDebugString());
    const model_emitted& emitted = wanted.emitted[values++];
    const model_try& source = wanted.tries[emitted.try_index];
    expect(item.value() == emitted.value && item.index() == emitted.index && item.attempt() == source.attempt &&
               item.try_number() == source.number && model_key_of(item.step()) == source.step,
           "the value " + emitted.value + " should stand in the place of " + item.ShortDebugString());
    view.push_back(&item);
  }
  std::vector<std::string> left;
  for (const model_emitted& one : wanted.emitted) {
    if (wanted.tries[one.try_index].end != model_try::ending::discarded) left.push_back(one.value);
  }
  expect(values == wanted.emitted.size(), "a stream lacks values");
  expect(discards == std::ranges::count(wanted.tries, model_try::ending::discarded, &model_try::end),
         "a stream has the wrong number of discards");
  expect(std::ranges::equal(view, left, {}, [](const auto* item) { return item->value(); }),
         "a reader who applies discards sees the wrong values");
}

/// "end_worker", or the body of a report.
std::string kind_of_command(const v1::Command& command) {
  return std::string{command.has_report()
                         ? v1::TaskReport::descriptor()->FindFieldByNumber(command.report().body_case())->name()
                         : v1::Command::descriptor()->FindFieldByNumber(command.body_case())->name()};
}

}  // namespace

void stream_checks::check(const v1::Command& command, const v1::Outcome& outcome) {
  const v1::TaskReport& report = command.report();
  if (report.has_emit() && !is_ok(outcome.status())) {
    ++reached_["an emit is refused: " + to_string(to_error(outcome.status()).code)];
  } else if (report.has_emit()) {
    const auto is_behind = [&](const model_try& one) {
      return one.end == model_try::ending::none && one.step == model_key_of(report.emit().step()) &&
             one.values > report.emit().first_index();
    };
    if (std::ranges::any_of(tasks_[report.task_id()].tries, is_behind)) ++reached_["an emit is repeated"];
  }
  for (const auto& [id, task] : model_.tasks()) {
    read_task(id, task);
    count_endings(command, id, task);
  }
  const bool is_slow_readers_turn = commands_++ % slow_reader_commands == 0;
  for (const char* const unique_key : generated_unique_keys) {
    read_key(unique_key);
    if (is_slow_readers_turn) read_key_slowly(unique_key);
  }
}

void stream_checks::read_task(std::uint64_t id, const model_task& task) {
  task_reader& reader = tasks_[id];
  const auto news = required(follow(tables_, id, {}, reader.items.empty() ? "" : reader.items.back().id()));
  expect(news.is_ended() == is_final(task.state), "the stream of task " + std::to_string(id) + " ends wrongly");
  key_readers& by_key = keys_[task.spec.unique().key()];
  by_key.holders.insert(id);
  for (const v1::StreamItem& item : news.items()) {
    by_key.news.push_back(item.id());
    by_key.backlog[id].push_back(reader.items.size());
    reader.items.push_back(item);
  }
  compare_items(reader.items, task.messages);
  if (!reader.items.empty()) check_kept(id, task);
}

void stream_checks::check_kept(std::uint64_t id, const model_task& task) {
  task_reader& reader = tasks_.at(id);
  std::set<std::uint32_t> generations;
  for (const model_try& one : task.messages.tries) generations.insert(one.generation);
  while (generations.size() > 2) generations.erase(generations.begin());
  std::size_t removed = 0;
  for (const model_try& one : task.messages.tries) {
    if (!generations.contains(one.generation))
      removed += one.values + (one.end == model_try::ending::discarded ? 1 : 0);
  }
  if (std::exchange(reader.removed, removed) != removed) ++reached_["a stream is trimmed"];
  std::vector<std::string> kept = ids_of(reader.items);
  kept.erase(kept.begin(), kept.begin() + static_cast<std::ptrdiff_t>(removed));
  expect(ids_of(required(follow(tables_, id, {}, "0")).items()) == kept, "a stream keeps the wrong items");
  if (removed < 2) return;
  const auto lost = follow(tables_, id, {}, reader.items[removed - 2].id());
  expect(!lost && lost.failure().code == errc::failed_precondition, "a reader is not told of a trimmed item");
}

void stream_checks::count_endings(const v1::Command& command, std::uint64_t id, const model_task& task) {
  task_reader& reader = tasks_.at(id);
  const std::vector<model_try> before = std::exchange(reader.tries, task.messages.tries);
  const bool was_timed_out = std::exchange(reader.was_timed_out, task.reason == v1::REASON_TIMED_OUT);
  for (std::size_t i = 0; i < before.size(); ++i) {
    const model_try& now = reader.tries[i];
    if (now.end == before[i].end) continue;
    if (now.end == model_try::ending::completed) {
      ++reached_[now.number == 1 ? "a try completes" : "a later try completes"];
      continue;
    }
    ++reached_["a try is discarded by " + kind_of_command(command)];
    if (task.state == v1::TASK_STATE_CANCELED) ++reached_["a try is discarded with its canceled task"];
    if (was_timed_out) ++reached_["a try is discarded after a timeout"];
  }
}

void stream_checks::read_key(const std::string& unique_key) {
  key_readers& readers = keys_[unique_key];
  const auto read = required(follow(tables_, 0, unique_key, readers.fast_after));
  expect(ids_of(read.items()) == std::exchange(readers.news, {}),
         "the reader of " + unique_key + " got, after " + readers.fast_after + ": " + read.ShortDebugString());
  readers.fast_after = read.next_after();
}

void stream_checks::read_key_slowly(const std::string& unique_key) {
  key_readers& readers = keys_.at(unique_key);
  const auto backlog = std::exchange(readers.backlog, {});
  const auto read = follow(tables_, 0, unique_key, readers.slow_after);
  const std::string name = "the slow reader of " + unique_key + " after " + readers.slow_after;
  std::vector<std::string> wanted;
  // The node cannot tell whether a purged task had more items.
  bool is_lost = std::ranges::any_of(readers.holders, [this](auto id) { return !model_.tasks().contains(id); });
  for (const auto& [id, indexes] : backlog) {
    is_lost = is_lost || indexes.front() < tasks_.at(id).removed;
    for (const std::size_t index : indexes) wanted.push_back(tasks_.at(id).items[index].id());
  }
  if (!read) {
    expect(is_lost && read.failure().code == errc::failed_precondition, name + " got: " + read.failure().message);
    ++reached_["a slow reader is told of a gap"];
    readers.slow_after = readers.fast_after;
    return;
  }
  // A retried task holds the key more than once, so the tasks' items may come in another order.
  expect(std::ranges::is_permutation(ids_of(read->items()), wanted), name + " got: " + read->ShortDebugString());
  if (backlog.size() > 1) ++reached_["a slow reader follows several holders"];
  readers.slow_after = read->next_after();
}

}  // namespace hive::test
