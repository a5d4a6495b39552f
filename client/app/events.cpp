#include <future>
#include <iterator>
#include <sstream>
#include <utility>

#include <google/protobuf/text_format.h>
#include <spdlog/logger.h>

#include "base/nearest_name.hpp"
#include "base/text.hpp"
#include "base/time_text.hpp"
#include "client/app/app_state.hpp"
#include "client/calls/subscriber.hpp"
#include "client/calls/text_rules.hpp"
#include "client/network/forks.hpp"
#include "config/logging.hpp"

namespace hive::detail {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

/// A field of an event that is no message, as the HTTP API spells it.
std::string field_text(const Message& part, const FieldDescriptor& field) {
  const auto& read = *part.GetReflection();
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_STRING:
      return read.GetString(part, &field);
    case FieldDescriptor::CPPTYPE_BOOL:
      return read.GetBool(part, &field) ? "true" : "false";
    case FieldDescriptor::CPPTYPE_ENUM: {
      const std::string& name = read.GetEnum(part, &field)->name();
      const std::size_t prefix_bytes = field.enum_type()->value(0)->name().rfind('_') + 1;  // before "UNSPECIFIED"
      return to_lower(name).erase(0, prefix_bytes);
    }
    case FieldDescriptor::CPPTYPE_UINT32:
      return std::to_string(read.GetUInt32(part, &field));
    case FieldDescriptor::CPPTYPE_INT64: {
      const std::int64_t number = read.GetInt64(part, &field);
      return field.name().ends_with("_unix_ms") ? format_time(number) : std::to_string(number);
    }
    case FieldDescriptor::CPPTYPE_UINT64: {
      const std::uint64_t number = read.GetUInt64(part, &field);
      if (field.name() == "worker_id") return to_string(worker_id{number});
      const bool is_task = field.name() == "task_id" || field.name() == "plan_id";
      return is_task ? to_string(task_id{number}) : std::to_string(number);
    }
    default: {
      std::string text;
      google::protobuf::TextFormat::PrintFieldValueToString(part, &field, -1, &text);
      return text;
    }
  }
}

void add_fields(const Message& part, const std::string& prefix, event& to) {
  std::vector<const FieldDescriptor*> fields;
  part.GetReflection()->ListFields(part, &fields);
  for (const FieldDescriptor* field : fields) {
    std::string name = prefix + field->name();
    if (name.ends_with("_unix_ms")) name.replace(name.rfind("unix_ms"), std::string::npos, "at");
    if (field->message_type() == nullptr) {
      to.fields.emplace(std::move(name), field_text(part, *field));
    } else if (field->message_type() != v1::Wording::descriptor()) {
      const bool is_body = field->containing_oneof() != nullptr;
      add_fields(part.GetReflection()->GetMessage(part, field), is_body ? prefix : name + ".", to);
    }
  }
}

event to_plain_event(const v1::Event& stored) {
  event plain{.seq = stored.seq(), .by = stored.by(), .type = stored.task().type(), .attempt = stored.task().attempt()};
  plain.time += duration{stored.time_unix_ms()};
  add_fields(stored, {}, plain);
  const auto text_of = [&](std::string_view name) {
    const auto found = plain.fields.find(name);
    return found == plain.fields.end() ? std::string{} : found->second;
  };
  plain.name = text_of("name");
  plain.task_id = text_of("task_id");
  plain.state = text_of("state");
  plain.message = text_of("message");
  return plain;
}

/// The names in docs/reference/events.md.
constexpr const char* built_in_events =
    "task.created task.queued task.blocked task.leased task.started task.progressed task.logged task.returned "
    "task.retry_scheduled task.repeated task.answered task.moved task.cancel_requested task.timed_out task.annotated "
    "task.recorded task.signaled task.signals_dropped task.signal_rejected task.approval_requested task.suspended "
    "task.parked task.resolved task.cleanup_failed task.message_dropped task.restarted task.diverged "
    "task.journal_large task.completed task.failed task.canceled task.skipped task.purged plan.created plan.started "
    "plan.paused plan.resumed plan.failing plan.canceling plan.retried plan.completed plan.failed plan.canceled "
    "worker.registered worker.draining worker.undrained worker.lost worker.deregistered worker.purged token.created "
    "token.revoked token.expired limit.set limit.held limit.released limit.deleted queue.set queue.paused "
    "queue.resumed queue.deleted schedule.created schedule.changed schedule.paused schedule.resumed schedule.fired "
    "schedule.skipped schedule.ended schedule.deleted hold.created hold.released webhook.set webhook.paused "
    "webhook.resumed webhook.deleted rule.failed definition.set definition.deleted ";

/// Programs publish events under names of their own, so only one that is nearly a built-in name is suspect.
void warn_of_misspellings(const std::vector<std::string>& names) {
  constexpr std::size_t typos_max = 2;
  std::istringstream words{built_in_events};
  const std::vector<std::string> known{std::istream_iterator<std::string>{words}, {}};
  for (const std::string& name : names) {
    const std::string meant = nearest_name(name, known);
    if (name.ends_with('*') || meant.empty() || meant == name || edit_distance(name, meant) > typos_max) continue;
    config::logger("client")->warn("a subscription names an unknown event name={}: did you mean '{}'?", name, meant);
  }
}

subscribe_options to_subscribe_options(const event_options& given) {
  if (given.window == 0) throw_call_error({errc::invalid_argument, "must be 1 to 10000", "window"});
  subscribe_options options;
  v1::EventFilter& filter = options.filter;
  filter.mutable_names()->Assign(given.names.begin(), given.names.end());
  filter.mutable_task_types()->Assign(given.task_types.begin(), given.task_types.end());
  filter.mutable_subjects()->Assign(given.subjects.begin(), given.subjects.end());
  for (const std::string& id : given.task_ids) filter.add_task_ids(parse_task_id(id, "task_ids")->value);
  for (const std::string& id : given.plan_ids) filter.add_plan_ids(parse_plan_id(id, "plan_ids")->value);
  for (const std::string& id : given.worker_ids) filter.add_worker_ids(parse_worker_id(id, "worker_ids")->value);
  throw_if_failed(check_texts(filter));
  if (given.after) options.after = event_seq{*given.after};
  options.window = given.window;
  warn_of_misspellings(given.names);
  return options;
}

/// One subscription of an app. The app owns it until it ends.
struct event_listener {
  std::function<void(event, acknowledgment)> on_event;
  std::function<void(const error&)> on_end;
  std::shared_ptr<subscriber> source{};
  std::atomic<bool> is_over{false};

  void deliver(const v1::Event& stored) const {
    if (is_over) return;
    on_event(to_plain_event(stored), [weak = std::weak_ptr{source}, seq = event_seq{stored.seq()}] {
      if (const auto alive = weak.lock(); alive && !is_forked_child()) alive->acknowledge_through(seq);
    });
  }

  /// Returns whether this call has ended it.
  bool stop(app_state& state) {
    if (is_over.exchange(true)) return false;
    source->stop();
    state.forget_on_close(this);
    return true;
  }

  /// Runs on the callback thread. Drops the callbacks, because they may own the app's state.
  void end(app_state& state, const error& why) {
    on_event = nullptr;
    const auto tell = std::exchange(on_end, nullptr);
    if (stop(state) && tell) tell(why);
  }
};

}  // namespace

canceler subscribe(app_state& state, const event_options& options, std::function<void(event, acknowledgment)> on_event,
                   std::function<void(const error&)> on_end) {
  throw_if_failed(state.check_usable());
  const auto listener = std::make_shared<event_listener>();
  listener->on_event = std::move(on_event);
  listener->on_end = std::move(on_end);
  // Calls `action` with the state and the listener, unless one of them is gone.
  const auto if_alive = [weak_state = state.weak_from_this(), weak = std::weak_ptr{listener}](auto action) {
    return [weak_state, weak, action](const auto&... arguments) {
      const auto owner = weak_state.lock();
      if (const auto self = weak.lock(); owner && self && !is_forked_child()) action(*owner, self, arguments...);
    };
  };
  listener->source =
      std::make_shared<subscriber>(state.connection, to_subscribe_options(options),
                                   if_alive([](app_state& owner, const auto& self, const v1::Event& stored) {
                                     owner.post([self, stored] { self->deliver(stored); });
                                   }));
  listener->source->await_acknowledgments();
  listener->source->check_history_with(state.watcher->linearizable());
  const auto first = std::make_shared<std::promise<result<void>>>();
  listener->source->start([first](result<void> outcome) { first->set_value(std::move(outcome)); },
                          if_alive([](app_state& owner, const auto& self, const error& why) {
                            owner.post([&owner, self, why] { self->end(owner, why); });
                          }));
  result<void> started = first->get_future().get();
  if (started)
    started = state.post_on_close(listener.get(), [&state, listener](const error& why) { listener->end(state, why); });
  if (!started) listener->stop(state);
  throw_if_failed(started);
  if (listener->is_over) state.forget_on_close(listener.get());  // it has ended before it was listed
  return if_alive([](app_state& owner, const auto& self) { self->stop(owner); });
}

}  // namespace hive::detail
