#include "actors/node/node_runtime.hpp"

#include <algorithm>
#include <thread>

#include <caf/actor_cast.hpp>
#include <caf/exit_reason.hpp>
#include <caf/monitorable_actor.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>

#include "actors/context/storage_watch.hpp"
#include "actors/events/event_bus.hpp"
#include "actors/files/file_service.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/node/node.hpp"
#include "actors/plans/plan_supervisor.hpp"
#include "actors/replicator/cluster_manager.hpp"
#include "actors/replicator/copy_server.hpp"
#include "actors/replicator/member_store.hpp"
#include "actors/replicator/replicator.hpp"
#include "actors/senders/tracer.hpp"
#include "actors/senders/webhook_sender.hpp"
#include "actors/tasks/task_manager.hpp"
#include "actors/timers/purger.hpp"
#include "actors/timers/scheduler.hpp"
#include "actors/timers/timekeeper.hpp"
#include "actors/workers/dispatcher.hpp"
#include "actors/workers/worker_registry.hpp"
#include "actors/writer/sole_writer.hpp"
#include "wire/messages/basp_workarounds.hpp"
#include "wire/messages/network_loop.hpp"

namespace hive {
namespace {

template <class Handle>
caf::strong_actor_ptr to_pointer(const Handle& handle) {
  return caf::actor_cast<caf::strong_actor_ptr>(handle);
}

/// A front actor with the node's usual mailbox; `make(self)` gives its behavior.
template <class Interface, class State, class Make>
Interface spawn_front(caf::actor_system& system, const service_context_ptr& context, Make make) {
  using actor_type = front<Interface, State>;
  using function = typename actor_type::behavior_function;
  // `make` holds the writer, which must not outlive the node. A caller may outlive this actor and keep it.
  function once = [kept = function(std::move(make))](typename actor_type::pointer self) mutable {
    return std::exchange(kept, nullptr)(self);
  };
  return system.spawn<actor_type>(context, front_mailbox_max, std::move(once));
}

/// A front, for its counted mailbox. It waits for the disk, so it runs on `home` whoever wakes it.
template <class Interface, class State>
class writer_front final : public front<Interface, State> {
 public:
  using base = front<Interface, State>;

  /// With a null `home`, it runs like any other actor.
  writer_front(caf::actor_config& config, service_context_ptr context, caf::execution_unit* home,
               typename base::behavior_function make)
      : base(config, std::move(context), ledger_mailbox_max, std::move(make)), home_(home) {}

  void enqueue(caf::mailbox_element_ptr element, caf::execution_unit* unit) override {
    base::enqueue(std::move(element), home_ != nullptr ? home_ : unit);
  }
  void launch(caf::execution_unit* unit, bool is_lazy, bool is_hidden) override {
    base::launch(home_ != nullptr ? home_ : unit, is_lazy, is_hidden);
  }

 private:
  caf::execution_unit* const home_;
};

template <class Interface, class State, class Make>
Interface spawn_writer(caf::actor_system& system, const service_context_ptr& context, bool is_threaded, Make make) {
  using actor_type = writer_front<Interface, State>;
  const typename actor_type::behavior_function behavior = std::move(make);
  return system.spawn<actor_type>(context, is_threaded ? &network_loop::of(system).blocking_unit() : nullptr, behavior);
}

}  // namespace

result<std::unique_ptr<node_runtime>> node_runtime::start(caf::actor_system& system, service_context_ptr context,
                                                          bool is_threaded) {
  if (is_threaded) context->reader_threads = std::clamp(std::thread::hardware_concurrency() / 2, 2U, 8U);
  const bool is_member = context->cluster != nullptr;
  std::unique_ptr<node_runtime> runtime(new node_runtime(system, std::move(context)));
  if (auto started = is_member ? runtime->start_member(is_threaded) : runtime->start_ledger(is_threaded); !started)
    return started.failure();
  runtime->spawn_all();
  if (is_threaded && system.has_middleman()) runtime->actors_.push_back(start_forgetting_processes(system));
  runtime->watch_ends();
  return runtime;
}

void node_runtime::watch_ends() const {
  if (!context_->on_actor_ended) return;
  for (const auto& handle : actors_) {
    auto* actor = dynamic_cast<caf::monitorable_actor*>(caf::actor_cast<caf::abstract_actor*>(handle));
    if (actor == nullptr) continue;
    actor->attach_functor([context = context_, name = std::string(actor->name())](const caf::error& why) {
      if (!context->is_stopping) context->on_actor_ended(name, to_string(to_error(why)));
    });
  }
}

result<void> node_runtime::start_ledger(bool is_threaded) {
  if (auto alone = check_standalone(*context_->store); !alone) return alone;
  auto machine = std::make_shared<entry_machine>(context_);
  if (auto loaded = machine->load(); !loaded) return loaded;
  machine->keep_time(true);  // before any actor runs, because the first client's greeting asks for the time
  copies_ = spawn_copy_server(system_, context_, is_threaded);
  writer_ = spawn_writer<ledger_actor, sole_writer_state>(
      system_, context_, is_threaded,
      [context = context_, machine](auto* self) { return sole_writer(self, context, machine); });
  return {};
}

result<void> node_runtime::start_member(bool is_threaded) {
  auto prepared = prepare_member(*context_->store, context_->config, context_->incarnation);
  if (!prepared) return prepared.failure();
  copies_ = spawn_copy_server(system_, context_, is_threaded);
  member_ = spawn_writer<replicator_actor, replicator_state>(
      system_, context_, is_threaded, [context = context_, copies = copies_, standing = *prepared](auto* self) {
        return replicator(self, context, copies, standing);
      });
  writer_ = member_;
  return {};
}

void node_runtime::spawn_all() {
  const auto context = context_;
  const auto ledger_handle = writer_;
  const auto bus = spawn_front<event_bus_inner, event_bus_state>(
      system_, context, [context, ledger_handle](auto* self) { return event_bus(self, context, ledger_handle); });
  const auto plans = spawn_front<plan_supervisor_service, plan_supervisor_state>(
      system_, context, [context, ledger_handle](auto* self) { return plan_supervisor(self, context, ledger_handle); });
  const auto tasks = spawn_front<task_manager_service, task_manager_state>(
      system_, context, [context, ledger_handle](auto* self) { return task_manager(self, context, ledger_handle); });
  const auto registry = spawn_front<worker_registry_service, worker_registry_state>(
      system_, context, [context, ledger_handle](auto* self) { return worker_registry(self, context, ledger_handle); });
  const auto dispatch = spawn_front<dispatcher_actor, dispatcher_state>(
      system_, context, [context, ledger_handle](auto* self) { return dispatcher(self, context, ledger_handle); });
  const auto files = spawn_front<file_service_inner, file_service_state>(
      system_, context, [context, ledger_handle, member = member_](auto* self) {
        return file_service(self, context, ledger_handle, member);
      });
  const auto manager = spawn_front<cluster_manager_service, cluster_manager_state>(
      system_, context, [context, ledger_handle, member = member_, copies = copies_, files](auto* self) {
        return cluster_manager(self, context, ledger_handle, member, copies, files);
      });
  const auto clockwork = system_.spawn(timekeeper, context, ledger_handle);
  const auto schedules = system_.spawn(scheduler, context, ledger_handle);
  const auto webhooks = system_.spawn(webhook_sender, context, ledger_handle);

  directory_.task_manager = to_pointer(tasks);
  directory_.worker_registry = to_pointer(registry);
  directory_.dispatcher = to_pointer(dispatch);
  directory_.plan_supervisor = to_pointer(plans);
  directory_.event_bus = to_pointer(bus);
  directory_.cluster_manager = to_pointer(manager);
  node_ = spawn_front<node_actor, node_state>(
      system_, context, [context, directory = directory_](auto* self) { return node(self, context, directory); });

  auto sinks = std::make_shared<ledger_sinks>();
  sinks->timekeeper = to_pointer(clockwork);
  sinks->scheduler = to_pointer(schedules);
  sinks->worker_registry = directory_.worker_registry;
  sinks->effect_readers.push_back(directory_.event_bus);
  actors_ = {caf::actor_cast<caf::actor>(node_),    caf::actor_cast<caf::actor>(clockwork),
             caf::actor_cast<caf::actor>(tasks),    caf::actor_cast<caf::actor>(plans),
             caf::actor_cast<caf::actor>(registry), caf::actor_cast<caf::actor>(dispatch),
             caf::actor_cast<caf::actor>(bus),      caf::actor_cast<caf::actor>(manager),
             caf::actor_cast<caf::actor>(files),    caf::actor_cast<caf::actor>(writer_)};
  actors_.push_back(caf::actor_cast<caf::actor>(schedules));
  actors_.push_back(caf::actor_cast<caf::actor>(webhooks));
  if (purge_threshold_bytes(context->config, context->store->figures()) != 0)
    actors_.push_back(caf::actor_cast<caf::actor>(system_.spawn(purger, context, ledger_handle)));
  if (!context->config.tracing.endpoint.empty()) {
    const auto traces = system_.spawn(tracer, context);
    sinks->effect_readers.push_back(to_pointer(traces));
    actors_.push_back(caf::actor_cast<caf::actor>(traces));
  }
  if (copies_) actors_.push_back(caf::actor_cast<caf::actor>(copies_));
  caf::anon_send(writer_, ledger_sinks_ptr(std::move(sinks)));
}

void report_mailboxes(const service_context& context) {
  if (context.probe == nullptr) return;
  for (const auto& [actor, waiting] : context.mailboxes.depths()) context.probe->mailbox_depth(actor, waiting);
}

void node_runtime::end_actors() {
  context_->is_stopping = true;
  context_->news->end_all();
  for (const auto& handle : actors_) caf::anon_send_exit(handle, caf::exit_reason::user_shutdown);
  actors_.clear();
  context_->sessions->clear();
  directory_ = {};
  node_ = nullptr;
  writer_ = nullptr;
  member_ = nullptr;
  copies_ = nullptr;
}

void node_runtime::stop(std::chrono::milliseconds patience) {
  const auto deadline = std::chrono::steady_clock::now() + patience;
  context_->is_stopping = true;
  context_->news->end_all();
  // What was admitted is written and answered; nothing new comes in.
  while (context_->work_admission->commands() > 0 && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  const auto ending = actors_;
  caf::scoped_actor self{system_};
  for (const auto& handle : ending) self->monitor(handle);
  end_actors();
  std::size_t left = ending.size();
  bool is_late = false;
  while (left > 0 && !is_late) {
    self->receive([&](const caf::down_msg&) { --left; },
                  caf::after(std::max<caf::timespan>(deadline - std::chrono::steady_clock::now(),
                                                     std::chrono::milliseconds(100))) >>
                      [&] { is_late = true; });
  }
}

}  // namespace hive
