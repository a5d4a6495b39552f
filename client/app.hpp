#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "client/declarations.hpp"
#include "client/event.hpp"
#include "client/handle.hpp"
#include "client/handlers.hpp"
#include "client/plan.hpp"
#include "client/rehearsal.hpp"
#include "client/values.hpp"

/// The app: a program's connection to hive, through which it calls and serves tasks and workflows.
namespace hive {

/// The settings of an app. Connection settings that are empty here come from the environment (HIVE_ENDPOINT, ...), or
/// else from the configuration file: the one that HIVE_CONFIG names, or ./hive.toml.
struct app_options {
  /// HOST:PORT, or several nodes of a cluster separated by commas.
  std::string endpoint{};
  /// Reads neither the environment nor a configuration file, so that a test does not depend on its shell.
  bool ignores_environment = false;
  /// The files for mutual TLS: all three, or none.
  std::string tls_certificate{};
  std::string tls_key{};
  std::string tls_authority{};
  /// The name that the node's certificate must have. Default: the endpoint's host.
  std::string tls_server_name{};
  /// How long a call is retried while no node answers. Waits for results have no such limit. Default: 60 s.
  std::optional<duration> call_timeout{};
  /// The most completion callbacks and actor requests that may be open at once. More get resource_exhausted.
  std::uint32_t requests_max = 100'000;

  /// The worker's name, which must be unique in the cluster. Default: made from the app's name, host and process.
  std::string worker_name{};
  /// How many tasks the worker runs at a time, 1 to 4,096.
  std::uint32_t slots = 1;
  /// The worker takes tasks only from these queues. Default: from all.
  std::vector<std::string> queues{};
  /// The version of the worker's code. A workflow stays with workers of the version on which it began.
  std::string version{};
  /// The worker's labels, which task_options::worker_selector can ask for.
  std::vector<std::pair<std::string, std::string>> labels{};
  /// How long a stopping worker lets its running tasks finish, at most 365 days.
  duration drain_timeout{30'000};
  /// How long a handler has to notice a request to stop, before it can count as hung. At most 365 days.
  duration kill_grace{2'000};
  /// For tests: suspends and replays each workflow after every entry of its journal.
  bool replay_always = false;
  /// For tests: `run` and `result` look for parked runs, and throw call_error instead of waiting for a fix.
  bool throws_if_parked = false;
  /// The pools that the worker offers, each "NAME=POOL", such as "memory=64GiB" or "gpus=[0,1]". Tasks that ask for
  /// resources take no slot: up to 256 run at a time, as the pools allow.
  std::vector<std::string> resources{};
  /// What the worker can do, which task_options::required_capabilities can ask for.
  std::vector<std::string> capabilities{};
};

class app;
class app_worker;

namespace detail {

/// The app's state, which stays valid after the app is destroyed. Calls through it then fail with `unavailable`.
const std::shared_ptr<app_state>& state_of(const app& owner);

}  // namespace detail

/// Calls tasks and workflows, and serves them. Share one app among all threads: it is thread-safe, and calls that are
/// made at the same time travel together. It connects in the background, and follows a cluster's leader.
class app {
 public:
  /// Throws call_error for a wrong option; its `field` names which.
  explicit app(std::string name, app_options options = {});
  /// The form that release 1.4.0 needed. Edition 2028 has no effect, and any other throws call_error.
  template <std::integral Number>  // so that `{}` always means the options
  app(std::string name, Number edition, app_options options = {})
      : app(std::move(name), refuse_other_edition(static_cast<std::int64_t>(edition), std::move(options))) {}
  /// Calls stop(). Then ends each open wait with `unavailable`, and returns when their callbacks have run. The tasks
  /// themselves go on. If a callback destroys the app, the other callbacks run afterwards.
  ~app();
  app(const app&) = delete;
  app& operator=(const app&) = delete;

  // ---- calling ---------------------------------------------------------------------------------

  /// Creates a task or workflow, and returns when it is durable. Throws bad_value if the input cannot be encoded, and
  /// call_error if the task is refused or no node answers within app_options::call_timeout.
  template <class Out, class In, bool IsWorkflow>
  handle<Out> submit(const declaration<Out(In), IsWorkflow>& called, const std::type_identity_t<In>& input,
                     const task_options& options = {}) {
    return {state_, create(called, encode(input, "payload"), options)};
  }
  template <class Out, bool IsWorkflow>
  handle<Out> submit(const declaration<Out(), IsWorkflow>& called, const task_options& options = {}) {
    return {state_, create(called, detail::no_input, options)};
  }

  /// Creates a task or workflow, and blocks for its result. Throws what submit() and handle::result() throw.
  template <class Out, class In, bool IsWorkflow>
  Out run(const declaration<Out(In), IsWorkflow>& called, const std::type_identity_t<In>& input,
          const task_options& options = {}) {
    return create_and_wait(called, encode(input, "payload"), options).template decoded<Out>();
  }
  template <class Out, bool IsWorkflow>
  Out run(const declaration<Out(), IsWorkflow>& called, const task_options& options = {}) {
    return create_and_wait(called, detail::no_input, options).template decoded<Out>();
  }

  /// The handle of an existing task. Sends nothing, and throws call_error only if `id` is malformed. It knows only the
  /// id and the type, so its calls fail with invalid_argument for a task of another type.
  template <class Signature, bool IsWorkflow>
  auto handle_of(const declaration<Signature, IsWorkflow>& called, std::string_view id) {
    return handle<typename declaration<Signature, IsWorkflow>::output>{state_, {parse_id(id), called.type}};
  }

  // ---- plans and files -------------------------------------------------------------------------

  /// Starts a plan, and returns when it is durable. The handle stands for the whole plan: it ends when all steps have,
  /// and fails if one does. Its result is that of the step `result`. The node must read that value, and fails the plan
  /// if it needs more than 4 MiB for it or finds more than 64 levels; hand large data over as a file.
  ///
  /// Calls with the same `idempotency_key` start only one plan. Throws call_error as submit() does.
  template <class Out>
  handle<Out> submit(const plan& steps, const plan_step<Out>& result, std::string idempotency_key = {}) {
    return {state_, recognizable({steps.submit(*state_, result, std::move(idempotency_key))})};
  }
  /// Like handle_of(), for a plan whose result is an Out.
  template <class Out>
  handle<Out> handle_of_plan(std::string_view id) {
    return {state_, {parse_id(id), "plan"}};
  }
  /// Starts a plan, and blocks for its result.
  template <class Out>
  Out run(const plan& steps, const plan_step<Out>& result) {
    return submit(steps, result).result();
  }

  /// Stores a file or folder, so that an input or result can name it. Throws call_error.
  ///
  /// Both transfers block. On the thread of one of this app's tasks or steps they have the rights of that attempt, so
  /// the worker needs no further role. There they wait while the store is full or unreachable, and throw if the attempt
  /// is asked to stop. A workflow must make them in a step.
  [[nodiscard]] file upload(const std::string& path);
  /// Copies a stored file or folder to `path`, which appears only when it is whole. If `path` exists, it must have the
  /// same content, as after an earlier attempt.
  void download(const file& stored, const std::string& path);

  // ---- serving ---------------------------------------------------------------------------------

  /// Makes `handler` serve a task or workflow. Throws call_error if the type has a handler, or the worker has started.
  /// Only a deferred handler, such as that of an actor, can be replaced by another one while the worker runs.
  ///
  ///     app.on(ship, [](parcel p) { return receipt{...}; });                    // holds a slot and a thread
  ///     app.on(ship, [](parcel p, hive::reply<receipt> done) { ... });          // deferred: holds only a slot
  ///     app.on(order, [](hive::context& ctx, purchase p) { return ...; });      // a workflow
  ///
  /// A task's handler may take a `hive::job&` first. Several threads call a handler at once. A deferred handler should
  /// return quickly; its task ends when it has returned and the reply has been answered.
  ///
  /// An exception in a task's handler fails the attempt, and is reported with its type's name. It is retried unless it
  /// is a `failure` or a bad_value, such as that of an input that does not fit. See also retry_later.
  ///
  /// A handler is hung if it still runs after the node has ended its attempt for a timeout or cancel. It is logged, and
  /// gives its slot back. When as many are hung as there are slots, but at least 4, the worker takes no more tasks,
  /// and ends once the others have finished. Beside a task that outlasts app_options::drain_timeout, it logs that task
  /// and keeps working, until one more handler is hung for each slot.
  template <class Signature, bool IsWorkflow, class Handler>
  void on(const declaration<Signature, IsWorkflow>& served, Handler handler) {
    using input = typename declaration<Signature, IsWorkflow>::input;
    using output = typename declaration<Signature, IsWorkflow>::output;
    using first = std::conditional_t<IsWorkflow, context, job>;
    const auto shared = std::make_shared<Handler>(std::move(handler));
    if constexpr (requires { shared->join_app(state_); }) shared->join_app(state_);
    detail::withdrawal withdraw;
    if constexpr (std::is_void_v<input>) {
      withdraw = add(served, detail::make_body<output, first>(shared), detail::check_input<input>);
    } else {
      withdraw = add(served, detail::make_body<output, first, input>(shared), detail::check_input<input>);
    }
    if constexpr (requires { shared->set_withdrawal(withdraw); }) shared->set_withdrawal(withdraw);
  }

  /// Like on(), but replaces the type's handler, for example by a mock in a test. Throws call_error if it has none.
  template <class Signature, bool IsWorkflow, class Handler>
  void replace(const declaration<Signature, IsWorkflow>& served, Handler handler) {
    remove(served);
    on(served, std::move(handler));
  }

  /// Starts the worker in the background, without waiting for a node. Touches no signal, and never ends the process.
  /// Throws call_error for a wrong option, without a handler, and if the worker has been started or stopped before.
  void start();
  /// Like start(), but blocks until SIGTERM, SIGINT or SIGHUP, and then stops. A second signal cuts the drain short.
  /// Returns the exit status for main(): 0, or 75 if hung handlers have ended the worker, or 1 for any other
  /// worker_error(). Here, one handler that is hung for a minute ends the worker too. If a hung thread is left, work()
  /// ends the process by std::quick_exit instead of returning, because that thread may still use your objects.
  int work();
  /// Takes no more tasks, and lets the running ones finish for up to app_options::drain_timeout. It then asks the rest
  /// to stop, gives them back after app_options::kill_grace, and destroys the handlers. Only a hung handler can still
  /// run afterwards. The destructor does this too. Throws call_error if a handler calls it.
  void stop();
  /// Why the worker has stopped taking tasks by itself, if it has: the node has refused it, it has too many hung
  /// handlers, or the actor of a type has ended and has not been replaced. The reason is also logged.
  [[nodiscard]] std::optional<error> worker_error() const;

  /// Replays each unfinished run of the app's workflows against this code, and reports those that it would break. It
  /// runs no step, records nothing and needs no worker, so the role `reader` is enough. Code outside steps does run.
  /// Throws call_error without a workflow, and if the cluster cannot be read.
  ///
  ///     const hive::rehearsal found = app.rehearse();
  ///     std::cout << to_string(found);
  ///     return found.exit_status();
  [[nodiscard]] rehearsal rehearse(const rehearsal_options& options = {}) const;

 private:
  friend const std::shared_ptr<detail::app_state>& detail::state_of(const app& owner);

  static app_options refuse_other_edition(std::int64_t edition, app_options options);
  detail::known_task create(const detail::declared& called, std::string payload, const task_options& options);
  detail::ending create_and_wait(const detail::declared& called, std::string payload, const task_options& options);
  /// Reads when a new handle's task was created, unless an idempotency key tells it from a later task with its id.
  detail::known_task recognizable(detail::known_task task);
  static std::uint64_t parse_id(std::string_view id);
  detail::withdrawal add(const detail::declared& served, detail::handler_body body, detail::input_check check);
  void remove(const detail::declared& served);
  [[nodiscard]] std::shared_ptr<app_worker> make_worker() const;
  void stop_worker();

  const std::shared_ptr<detail::app_state> state_;
  const std::shared_ptr<app_worker> worker_ = make_worker();
};

/// What <hive/caf.hpp> is built on. These calls hold no thread while they wait. Their callbacks run one at a time on
/// the app's callback thread, and must not block.
namespace detail {

/// Creates a task, and calls `done` exactly once when it has ended or was refused. Never blocks. Throws call_error
/// instead for a wrong option, beyond app_options::requests_max or 256 MiB of unsent payloads, and after the app's end.
void request(app_state& state, const declared& called, std::string payload, const task_options& options,
             std::function<void(ending)> done);

/// Ends a subscription. No callback of it starts afterwards. Thread-safe, also after the app's end.
using canceler = std::function<void()>;

/// Says that an event and all before it have been handled, which makes room in the window. Call it for every event,
/// from any thread.
using acknowledgment = std::function<void()>;

/// Delivers events in order, without a gap or a duplicate, also across failovers. Blocks until a node has confirmed the
/// subscription, so that no later event is missed, and throws call_error if none does. `on_end` is called at most once,
/// after the last event: if the app is destroyed, or the events behind the cursor have been purged.
canceler subscribe(app_state& state, const event_options& options, std::function<void(event, acknowledgment)> on_event,
                   std::function<void(const error&)> on_end);

}  // namespace detail

}  // namespace hive
