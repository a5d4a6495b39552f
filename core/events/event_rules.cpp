#include "core/events/event_rules.hpp"

#include <algorithm>
#include <cstdint>

#include "core/records/event_numbering.hpp"
#include "core/records/event_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t event_name_bytes_max = 64;
constexpr std::size_t event_subject_bytes_max = 256;
constexpr std::size_t event_metadata_bytes_max = 16 << 10;
/// A tick purges so many for each task that it may purge, or a busy node made more than it can purge.
constexpr std::uint64_t events_per_purged_task = 10;

bool is_event_name(std::string_view name) {
  const auto is_part = [](char character) {
    return (character >= 'a' && character <= 'z') || (character >= '0' && character <= '9') || character == '_' ||
           character == '.';
  };
  return !name.empty() && name.size() <= event_name_bytes_max && std::all_of(name.begin(), name.end(), is_part);
}

std::optional<error> check_event(const core_limits& limits, const std::string& name, const std::string& data,
                                 const std::string& text, const std::string& text_field, const std::string& path) {
  if (!is_event_name(name)) {
    return error{errc::invalid_argument, "must be 1 to 64 characters of a-z, 0-9, '_' and '.'", path + "name"};
  }
  if (data.size() > limits.event_data_bytes_max) {
    return error{errc::invalid_argument, "is longer than " + std::to_string(limits.event_data_bytes_max) + " bytes",
                 path + "data"};
  }
  if (text.size() > limits.name_bytes_max) {
    return error{errc::invalid_argument, "is longer than " + std::to_string(limits.name_bytes_max) + " bytes",
                 path + text_field};
  }
  return std::nullopt;
}

template <class Body>
result<void> check_subject(const Body& event, const std::string& path) {
  if (auto checked = check_text(event.subject(), event_subject_bytes_max, path + "subject"); !checked) return checked;
  return check_text(event.metadata(), event_metadata_bytes_max, path + "metadata");
}

template <class Body>
void cut_message(const context& on, Body& event) {
  const core_limits& limits = on.state.limits;
  event.clear_message_wording();  // a client's message is a user's text
  if (event.message().size() <= limits.reason_text_bytes_max) return;
  event.mutable_message()->resize(cut_text(event.message(), limits.reason_text_bytes_max).size());
}

}  // namespace

v1::Outcome apply_publish_event(context& on, const v1::PublishEvent& command) {
  const core_limits& limits = on.state.limits;
  v1::Event event;
  if (command.has_task()) {
    const auto& task = command.task();
    if (const auto failure = check_event(limits, task.name(), task.data(), task.type(), "type", "task.")) {
      return refuse(*failure);
    }
    if (const auto checked = check_subject(task, "task."); !checked) return refuse(checked.failure());
    *event.mutable_task() = task;
    event.mutable_task()->set_is_published(true);
    cut_message(on, *event.mutable_task());
  } else if (command.has_workflow()) {
    const auto& flow = command.workflow();
    if (const auto failure =
            check_event(limits, flow.name(), flow.data(), flow.plan_name(), "plan_name", "workflow.")) {
      return refuse(*failure);
    }
    if (const auto checked = check_subject(flow, "workflow."); !checked) return refuse(checked.failure());
    *event.mutable_workflow() = flow;
    event.mutable_workflow()->set_is_published(true);
    cut_message(on, *event.mutable_workflow());
  } else {
    return refuse(errc::invalid_argument, "neither a task nor a workflow event is given", "body");
  }
  v1::Outcome outcome;
  outcome.set_event_seq(emit(on, std::move(event)).value);
  return outcome;
}

void on_event_retention(context& on, bool is_extra) {
  const core_limits& limits = on.state.limits;
  const meta_values& meta = on.state.meta;
  const std::uint64_t batch = std::uint64_t{limits.purge_batch_max} * events_per_purged_task;
  const event_numbering numbers{on.tables};
  const std::uint64_t batch_end = numbers.after(meta.first_event, batch);
  const std::uint64_t excess_end = numbers.before(meta.next_event, limits.events_max);
  std::uint64_t kept_from = std::clamp(excess_end, meta.first_event, batch_end);
  // The extra timer never empties the table: the hourly one, which is armed as well, would not know.
  if (!is_extra) {
    scan_events(on.tables, kept_from, [&](const v1::Event& event) {
      if (kept_from == batch_end || purge_due(on, event.time_unix_ms(), limits.event_retention_ms) > on.now)
        return false;
      kept_from = numbers.after(event.seq(), 1);
      return true;
    });
  }
  const bool is_more = kept_from >= batch_end;
  purge_events_before(on, kept_from);
  const std::uint64_t id = is_extra ? 1 : 0;
  if (is_more) {
    arm_timer(on, on.now, timer_kind::event_retention, id);
  } else if (!is_extra && meta.first_event < meta.next_event) {
    arm_timer(on, due_after(on.now, event_sweep_ms(limits)), timer_kind::event_retention, id);
  }
}

void purge_events_before(context& on, std::uint64_t first_kept) {
  const event_numbering numbers{on.tables};
  for (std::uint64_t& first = on.state.meta.first_event; first < first_kept; first = numbers.after(first, 1)) {
    on.state.undo.count_row();  // the event_writer erases it when the command has succeeded
  }
}

v1::Outcome apply_purge_events(context& on, const v1::PurgeEvents& command) {
  // A task has about this many events, so events can be purged as fast as their tasks.
  constexpr std::uint64_t events_per_task = 10;
  const meta_values& meta = on.state.meta;
  const std::uint64_t batch = events_per_task * on.state.limits.purge_batch_max;
  // The retention timer is armed exactly while the table has rows, so one event must stay.
  const event_numbering numbers{on.tables};
  const std::uint64_t end =
      std::min({command.before_seq(), numbers.before(meta.next_event, 1), numbers.after(meta.first_event, batch)});
  v1::Outcome outcome;
  outcome.set_count(static_cast<std::uint32_t>(numbers.count(meta.first_event, end)));
  purge_events_before(on, end);
  return outcome;
}

}  // namespace hive::core
