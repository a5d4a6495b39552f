#pragma once

#include <exception>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <caf/actor_system_config.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/typed_actor.hpp>
#include <caf/typed_event_based_actor.hpp>
#include <caf/typed_response_promise.hpp>

#include "client/caf_serving.hpp"
#include "client/hive.hpp"

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(hive::task_options)

/// Tasks, workflows and events as messages in the program's own actor system (CAF 0.17).
///
/// Inputs and results are the program's own types, which it announces to CAF as usual. The input of a declaration
/// without one is caf::unit. Every call here is thread-safe. Declare the system before the app, which must end first:
/// the system's destructor waits for a busy worker actor, and nothing tells the app that it has begun.
///
/// Like a monitor, hive does not keep the program's actors alive. Keep the handle of each worker and listener.
namespace hive {

namespace detail {

template <class In>
using input_message = std::conditional_t<std::is_void_v<In>, caf::unit_t, In>;

template <class Out, class In, class... More>
using task_signature = typename caf::replies_to<input_message<In>, More...>::template with<Out>;

template <class Signature, class... Interface>
constexpr bool is_among = (std::is_same_v<Signature, Interface> || ...);

}  // namespace detail

/// An actor that answers an input with a result.
template <class Out, class In = void>
using task_actor = caf::typed_actor<detail::task_signature<Out, In>>;

/// A task_actor that also takes options after the input. spawn_client() returns one.
template <class Out, class In = void>
using client_actor = caf::typed_actor<detail::task_signature<Out, In>, detail::task_signature<Out, In, task_options>>;

/// A worker that also gets each task's job, for its id, progress and log, and that is told of cancels.
template <class Out, class In = void>
using job_actor = caf::typed_actor<detail::task_signature<Out, In, job>, caf::reacts_to<job_canceled>>;

/// The interface of a typed listener. A listener may also be dynamically typed.
using listener_actor = caf::typed_actor<caf::reacts_to<event>, caf::reacts_to<subscription_ended>>;

namespace detail {

/// Returns what `make` returns, or its exception as a message with an error.
template <class Make>
caf::message message_or_error(const Make& make) noexcept {
  try {
    return make();
  } catch (const call_error& refusal) {
    return caf::make_message(make_error(refusal.cause()));
  } catch (const bad_value& wrong) {
    return caf::make_message(
        make_error(errc::invalid_argument, std::string{wrong.problem()}, std::string{wrong.path()}));
  } catch (const std::exception& other) {
    return caf::make_message(make_error(errc::internal, other.what()));
  } catch (...) {
    return caf::make_message(make_error(errc::internal, "a codec threw a value that is not a std::exception"));
  }
}

template <class Out>
caf::message response_of(const ending& ended) {
  if (ended.refused) return caf::make_message(make_error(*ended.refused));
  if (ended.failed) return caf::make_message(error_of_task(ended));
  if constexpr (std::is_void_v<Out>) {
    return {};
  } else {
    return caf::make_message(ended.decoded<Out>());
  }
}

/// Creates the task that `asked` describes. Returns an error, or an empty message if `respond` will be called.
template <class Out, class In>
caf::message start_task(app_state& state, const declared& called, const caf::message& asked,
                        const request_bridge::responder& respond) {
  static const task_options defaults;
  const bool has_options = asked.match_elements<input_message<In>, task_options>();
  if (!has_options && !asked.match_elements<input_message<In>>())
    return caf::make_message(caf::make_error(caf::sec::unexpected_message));
  std::string payload = no_input;
  if constexpr (!std::is_void_v<In>) payload = encode(asked.get_as<In>(0), "payload");
  request(state, called, std::move(payload), has_options ? asked.get_as<task_options>(1) : defaults,
          [respond](const ending& ended) { respond(message_or_error([&] { return response_of<Out>(ended); })); });
  return {};
}

inline void check_is_local(const caf::actor_addr& actor, const char* field) {
  if (actor.node() != actor.home_system().node())
    throw_call_error(
        {errc::invalid_argument, "must not be a remote actor, because events and jobs cannot be serialized", field});
}

/// Any handle of a listener that the program keeps.
struct kept_listener {
  template <class Handle>
  kept_listener(Handle&& handle)  // NOLINT(bugprone-forwarding-reference-overload): the constraint excludes copies
      requires(!std::is_same_v<std::remove_cvref_t<Handle>, kept_listener>)
      : address(caf::actor_cast<caf::actor_addr>(handle)) {
    static_assert(std::is_lvalue_reference_v<Handle> || std::is_pointer_v<Handle>,
                  "hive does not keep a listener alive: store its handle in a variable, and pass that");
    if constexpr (requires { typename std::remove_cvref_t<Handle>::behavior_type; })
      static_cast<void>(listener_actor{handle});  // a typed listener must handle event and subscription_ended
  }

  caf::actor_addr address;
};

}  // namespace detail

/// Spawns an actor that turns each request into a task or workflow, and answers with its result. An open request holds
/// no thread, and outlasts failovers. If the requester stops waiting, the task goes on. These errors can come instead:
///
///   the worker actor's error   with its category, code, message and field
///   failed_precondition        any other end without a result; the field is task.failed, task.canceled or task.skipped
///   invalid_argument           the input, an option or the result does not fit; the field says which
///   resource_exhausted         beyond app_options::requests_max
///   unavailable                no node took the task within app_options::call_timeout, or the app has ended
template <class Signature, bool IsWorkflow>
auto spawn_client(caf::actor_system& system, app& owner, const declaration<Signature, IsWorkflow>& called) {
  using out = typename declaration<Signature, IsWorkflow>::output;
  using in = typename declaration<Signature, IsWorkflow>::input;
  using detail::request_bridge;
  const request_bridge::starter start = [state = detail::state_of(owner), called](
                                            const caf::message& asked, const request_bridge::responder& respond) {
    auto refusal =
        detail::message_or_error([&] { return detail::start_task<out, in>(*state, called, asked, respond); });
    if (!refusal.empty()) respond(std::move(refusal));
  };
  return caf::actor_cast<client_actor<out, in>>(system.spawn<request_bridge, caf::hidden>(start));
}

/// Returns a handler for app::on() that sends each task to `worker`, whose answer ends the attempt. `worker` is a
/// task_actor or a job_actor, and may have further handlers. It gets up to app_options::slots tasks at a time, and
/// besides them those that ask for resources. It may answer later through a response promise. An error is retried,
/// unless it comes from without_retry(). So is an attempt whose promise is dropped without an answer.
///
/// When the actor ends, the attempts that it has begun fail and are retried, and those in its mailbox go back
/// uncounted. The app takes no more tasks of this type until app::on() gives it a new actor. That one gets each of
/// those retries alone, so that a task that kills actors uses up only its own attempts.
template <class Signature, class... Interface>
auto to_actor(caf::actor_system& system, const task<Signature>&, const caf::typed_actor<Interface...>& worker) {
  using out = typename task<Signature>::output;
  using in = typename task<Signature>::input;
  constexpr bool takes_job = detail::is_among<detail::task_signature<out, in, job>, Interface...> &&
                             detail::is_among<caf::reacts_to<job_canceled>, Interface...>;
  static_assert(
      takes_job || detail::is_among<detail::task_signature<out, in>, Interface...>,
      "the worker of a hive::task<Out(In)> must be a hive::task_actor<Out, In> or a hive::job_actor<Out, In>");
  if (!worker) throw_call_error({errc::invalid_argument, "must be the handle of an actor", "worker"});
  if constexpr (takes_job) detail::check_is_local(worker.address(), "worker");
  if constexpr (std::is_void_v<in>) {
    return detail::actor_handler<takes_job, out>{system, worker.address()};
  } else {
    return detail::actor_handler<takes_job, out, in>{system, worker.address()};
  }
}

template <class Signature, class... Interface>
auto to_actor(caf::actor_system& system, const task<Signature>& served, caf::typed_actor<Interface...>&& worker) {
  static_assert(sizeof...(Interface) == 0,
                "hive does not keep a worker alive: store its handle in a variable, and pass that");
  return to_actor(system, served, worker);
}

/// Sends the chosen events to `listener` as hive::event, in order and without a gap or a duplicate, also across
/// failovers. Its mailbox holds at most `options.window` of them, because each is acknowledged when it has been
/// handled. The subscription ends with the listener, or else with the message subscription_ended.
///
/// Blocks until a node has confirmed the subscription, and throws call_error if none does.
inline void subscribe(caf::actor_system& system, app& owner, const event_options& options,
                      const detail::kept_listener& listener) {
  if (!listener.address) throw_call_error({errc::invalid_argument, "must be the handle of an actor", "listener"});
  detail::check_is_local(listener.address, "listener");
  const auto& state = detail::state_of(owner);
  auto* const to = caf::actor_cast<detail::listener_bridge*>(
      system.spawn<detail::listener_bridge, caf::hidden>(listener.address, state));
  const auto port = to->port;
  try {
    const auto on_event = [to, port](event next, detail::acknowledgment done) {
      port->post([to, next = std::move(next), done = std::move(done)]() mutable { to->pass(std::move(next), done); });
    };
    const auto on_end = [to, port](const error& why) { port->post([to, why] { to->end(why); }); };
    const std::shared_ptr<void> subscription{
        nullptr, [cancel = detail::subscribe(*state, options, on_event, on_end)](void*) { cancel(); }};
    port->post([to, subscription] { to->serve(subscription); });
  } catch (...) {
    port->close(nullptr);
    throw;
  }
}

/// Subscribes each listener to the events with these names, from now on. Each has its own subscription and cursor, so
/// a stuck one delays no other. `listeners` is a list in braces, or a container of handles.
template <class Listeners = std::vector<detail::kept_listener>>
void broadcast(caf::actor_system& system, app& owner, const std::vector<std::string>& names,
               const Listeners& listeners) {
  for (const auto& listener : listeners) subscribe(system, owner, {.names = names}, listener);
}

}  // namespace hive
