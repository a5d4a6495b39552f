#include "apps/hivectl/export/export_command.hpp"

#include <algorithm>
#include <array>
#include <iostream>
#include <thread>
#include <tuple>
#include <utility>

#include "apps/hivectl/export/export_folder.hpp"
#include "apps/hivectl/export/export_line.hpp"
#include "apps/hivectl/export/owned_folder.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "base/text.hpp"
#include "client/calls/subscriber.hpp"
#include "core/records/cluster_id.hpp"

namespace hive::hivectl {
namespace {

/// Bounds the memory, because a page's tasks are read together.
constexpr std::size_t tasks_per_page = 200;
constexpr milliseconds follow_interval{500};
constexpr milliseconds retry_interval{2'000};

struct export_arguments {
  std::string folder;
  bool is_following = false;
  bool accepts_gap = false;
};

bool ends_task(const v1::Event& event) {
  constexpr std::array<std::string_view, 4> names{"task.completed", "task.failed", "task.canceled", "task.skipped"};
  // Clients can publish under any name.
  return event.has_task() && !event.task().is_published() && std::ranges::count(names, event.task().name()) != 0;
}

class exporter {
 public:
  exporter(session& context, client& connection, export_folder& folder, bool accepts_gap)
      : context_(context), connection_(connection), folder_(folder), accepts_gap_(accepts_gap) {}

  /// Exports at least the events that the log has now.
  result<void> catch_up() {
    if (needs_resume_) {
      if (auto resumed = folder_.resume(); !resumed) return resumed;
      checked_incarnation_ = 0;
    }
    needs_resume_ = true;
    // Only a caller without a scope gets the status. Any other would pass over events that it cannot see.
    const auto status = connection_.status();
    if (!status && status.failure().code == errc::permission_denied)
      return error{
          errc::permission_denied, "an export needs the role client without a scope: " + status.failure().message, {}};
    if (!status) return status.failure();
    for (std::uint64_t end = UINT64_MAX; folder_.position().value_or(0) < end;) {
      const auto page = read_page();
      if (!page) return page.failure();
      end = std::min(end, page->last_seq());
      if (auto checked = folder_.check_in_place(); !checked) return checked;
      if (auto written = write_page(*page); !written) return written;
    }
    needs_resume_ = false;
    return {};
  }

  [[nodiscard]] std::uint64_t lines() const { return lines_; }

 private:
  /// Fails with the field "after_seq" for a gap that the user has not accepted.
  result<v1::ReadEventsResponse> read_page() {
    for (v1::ReadEventsRequest request;;) {
      const std::uint64_t after = folder_.position().value_or(0);
      request.set_after_seq(after);
      const std::uint64_t reader = incarnation();
      auto page = connection_.read_events(request);
      if (!page && page.failure().field != "after_seq") return page;
      // After the read, because the node can change between any two calls.
      const std::uint64_t last_seq = page ? page->last_seq() : UINT64_MAX;
      const auto id = cluster_id(last_seq);
      if (!id) return id.failure();
      const bool is_known = *id == folder_.cluster_id();
      if (auto checked = check_cluster(*id, last_seq); !checked) return checked.failure();
      if (!is_known) continue;
      // A running node only adds to its history, so one check is enough until another process answers.
      if (reader == 0 || reader != checked_incarnation_ || reader != incarnation()) {
        if (auto checked = check_position(); !checked) return checked.failure();
        checked_incarnation_ = reader;
      }
      // The node never refuses the position 0, which a folder has if the log was empty at its first export.
      const auto purged = page && folder_.position() != 0U ? result<std::uint64_t>{after} : last_purged();
      if (!purged) return purged.failure();
      if (*purged <= after) {
        accepts_gap_ = false;
        return page;
      }
      const auto passed = pass_gap("events " + std::to_string(after + 1) + " to " + std::to_string(*purged) +
                                       " were purged before they were exported; export more often, or raise "
                                       "events.retention_ms",
                                   {{"first_seq", after + 1}, {"last_seq", *purged}}, *purged);
      if (!passed) return passed.failure();
    }
  }

  /// Identifies the process of the connected node, without a request. 0 while there is no connection.
  std::uint64_t incarnation() {
    const auto hello = connection_.wait_connected(milliseconds{0});
    return hello ? hello->incarnation() : 0;
  }

  /// The node's cluster id, or 0. `last_seq` is that of its event log.
  result<std::uint64_t> cluster_id(std::uint64_t last_seq) {
    const auto hello = connection_.wait_connected(retry_interval);
    if (!hello) return hello.failure();
    if (hello->cluster_id() != 0) return hello->cluster_id();
    // A new or upgraded node can get its id after the hello, and only another connection then learns it.
    if (late_id_.incarnation == hello->incarnation() && (late_id_.id != 0 || late_id_.last_seq == last_seq))
      return late_id_.id;
    const auto other = context_.connect_to("", retry_interval);
    if (!other) return other.failure();
    const auto newer = (*other)->wait_connected(retry_interval);
    if (!newer) return newer.failure();
    late_id_ = {hello->incarnation(), last_seq, newer->cluster_id()};
    return late_id_.id;
  }

  /// On success, the folder has the cluster id `id`.
  result<void> check_cluster(std::uint64_t id, std::uint64_t last_seq) {
    const std::uint64_t known = folder_.cluster_id();
    const std::uint64_t seq = folder_.position().value_or(0);
    if (last_seq < seq || (known != 0 && core::origin_of(id) != core::origin_of(known)))
      return error{errc::failed_precondition,
                   "the folder has the history of another cluster, or of other data: check --endpoint, or export into "
                   "a new folder",
                   "DIR"};
    if (known == 0 && (id == 0 ? last_seq != 0 && !std::exchange(has_warned_of_id_, true) : seq != 0))
      std::cerr << "warning: the " << (id == 0 ? "node" : "folder")
                << " has no cluster id, so the export cannot check that it continues the same history\n";
    if (id == known) return {};
    if (known != 0) {
      const auto passed = pass_gap(
          "the cluster is a restored or recovered copy: unless it replaces the original, check --endpoint. "
          "Tasks that have been exported can end again, in another way",
          {{"restored_after_seq", seq}}, seq);
      if (!passed) return passed.failure();
    }
    return folder_.set_cluster_id(id);
  }

  /// Checks that the last event read is still the same. A node that starts on a disk snapshot keeps its cluster id, but
  /// uses the later event numbers again.
  result<void> check_position() {
    if (folder_.position_unix_ms() == 0) return {};
    const std::uint64_t seq = folder_.position().value_or(0);
    v1::ReadEventsRequest request;
    request.set_after_seq(seq - 1);
    request.set_limit(1);
    const auto found = connection_.read_events(request);
    if (!found) return found.failure().field == "after_seq" ? result<void>{} : found.failure();
    if (found->events().empty() || found->events(0).seq() != seq ||
        found->events(0).time_unix_ms() == folder_.position_unix_ms())
      return {};
    return pass_gap("event " + std::to_string(seq) +
                        " is no longer the one that was exported, so the node has started on an older copy of its "
                        "data. Tasks that have ended since then may be missing from the export",
                    {{"restored_after_seq", seq}}, seq);
  }

  /// Goes on behind `seq`, if the user accepts the gap.
  result<void> pass_gap(const std::string& message, const nlohmann::ordered_json& gap, std::uint64_t seq) {
    if (!accepts_gap_) return error{errc::failed_precondition, message, "after_seq"};
    std::cerr << "warning: " << message << "\n";
    return folder_.accept_gap(gap.dump(), seq);
  }

  result<std::uint64_t> last_purged() {
    v1::ReadEventsRequest request;
    request.set_limit(1);
    const auto oldest = connection_.read_events(request);
    if (!oldest) return oldest.failure();
    return oldest->events().empty() ? oldest->last_seq() : oldest->events(0).seq() - 1;
  }

  result<void> write_page(const v1::ReadEventsResponse& page) {
    std::vector<const v1::Event*> events;
    std::vector<task_id> ids;
    // The node's cursor stays at 0 if all events have been purged.
    std::uint64_t position = page.cursor() == 0 ? page.last_seq() : page.cursor();
    for (const v1::Event& event : page.events()) {
      if (events.size() == tasks_per_page) {
        position = events.back()->seq();
        break;
      }
      if (!ends_task(event)) continue;
      events.push_back(&event);
      ids.push_back({event.task().task_id()});
    }
    auto tasks = connection_.get_tasks(std::move(ids));
    if (!tasks) return tasks.failure();
    for (std::size_t i = 0; i < events.size(); ++i) {
      auto line = export_line(connection_, *events[i], std::move((*tasks)[i]));
      if (!line) return line.failure();
      if (auto done = folder_.append(events[i]->seq(), events[i]->time_unix_ms(), *std::move(line)); !done) return done;
      ++lines_;
    }
    if (position == folder_.position()) return {};
    const auto last = std::ranges::find(page.events(), position, &v1::Event::seq);
    return folder_.commit(position, last == page.events().end() ? 0 : last->time_unix_ms());
  }

  session& context_;
  client& connection_;
  export_folder& folder_;
  bool accepts_gap_;  // only the gap at which the export starts
  bool needs_resume_ = true;
  bool has_warned_of_id_ = false;
  std::uint64_t lines_ = 0;
  std::uint64_t checked_incarnation_ = 0;  // of the node that has passed check_position() since the last failure
  struct {
    std::uint64_t incarnation = 0;  // of the node whose hello had no id
    std::uint64_t last_seq = 0;
    std::uint64_t id = 0;
  } late_id_;
};

int fail_export(const session& context, const error& failure) {
  if (failure.field == "after_seq") return fail(failure, "add --accept-gap to go on, or export into a new folder");
  if (failure.field != "DIR") return fail(context, failure);
  return fail(failure,
              failure.code == errc::resource_exhausted ? "free some disk space, and run the export again" : "");
}

int export_history(session& context, const export_arguments& told) {
  auto lock = take_folder(told.folder);
  if (!lock) return fail(lock.failure(), "each export needs a folder of its own that it can write to");
  // A new leader that lags would otherwise make a task look purged.
  context.is_linearizable = true;
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  export_folder folder{told.folder, std::move(*lock)};
  exporter history{context, *connection, folder, told.accepts_gap};
  for (std::string trouble;; std::this_thread::sleep_for(trouble.empty() ? follow_interval : retry_interval)) {
    const auto done = history.catch_up();
    if (done && !told.is_following) break;
    if (!done) std::ignore = folder.resume();  // removes an unfinished line, which readers would refuse
    if (!done && !(told.is_following && is_passing(done.failure().code))) return fail_export(context, done.failure());
    std::string now = done ? "" : done.failure().message;
    if (now != trouble)
      std::cerr << (done ? "the export continues" : "warning: " + one_line(now) + "; retrying") << "\n";
    trouble = std::move(now);
  }
  const std::uint64_t seq = folder.position().value_or(0);
  return print_outcome(context, {{"lines", history.lines()}, {"seq", seq}},
                       "exported " + plural(history.lines(), "line") + ", up to event " + std::to_string(seq));
}

}  // namespace

void add_export_command(CLI::App& app, session& context) {
  const auto told = std::make_shared<export_arguments>();
  auto* command = app.add_subcommand("export", "Export finished tasks as JSON lines, with a file for each day.");
  command->add_option("DIR", told->folder, "Folder for the files; created if missing")->required();
  command->add_flag("--follow", told->is_following, "Keep exporting tasks as they end, until Ctrl-C");
  command->add_flag("--accept-gap", told->accepts_gap, "Go on after a restore, or although events were purged unread");
  command->footer(
      "Each run resumes behind the last complete line in DIR. With --follow, the export waits out a full disk or an\n"
      "unreachable cluster. See docs/operate/export.md.");
  on_chosen(*command, context, export_history, told);
}

}  // namespace hive::hivectl
