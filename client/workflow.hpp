#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "client/declarations.hpp"
#include "client/durable.hpp"
#include "client/narrowing.hpp"
#include "client/values.hpp"

/// Workflows: functions that record their progress in a journal on the node. After a wait or a crash, the function runs
/// again from the top, and each recorded call returns its earlier result. So put all effects, clocks and random numbers
/// into steps.
///
/// A hive::failure that leaves the function fails the run. Any other exception is a bug, and so is code that does not
/// fit its journal. A bug parks the run, which continues once you deploy a fix. Until the journal has an entry, the run
/// can still fail as a task does: by bad_value, or at a `max_attempts` that you have set.
namespace hive {

namespace v1 {
class JournalEntry;
}

/// The options of a step. Those that are not set come from the workflow's own task.
struct step_options {
  /// The number of tries including the first, up to 1,000. Without a limit here or on the task, a step that has failed
  /// ten times parks its run, and keeps trying. With 1, the step never runs twice: if its worker is lost, it fails with
  /// the error type "OutcomeUnknown".
  std::optional<std::uint32_t> max_attempts{};
  /// The delay before the first retry.
  std::optional<duration> backoff{};
  /// The factor by which that delay grows, 1 to 100.
  std::optional<double> backoff_multiplier{};
  /// The longest delay before a retry.
  std::optional<duration> backoff_max{};
  /// The largest share of a delay that is taken off at random, 0 to 1.
  std::optional<double> backoff_jitter{};
  /// The longest time for one try, which then runs on a thread of its own. After that time the try is asked to stop,
  /// and fails with the error type "StepTimeout", unless it succeeds within another minute. If it hangs, it is left
  /// behind, so pass it only services that outlive the app, or a std::shared_ptr. After ten timeouts, a step without a
  /// limit waits for an operator.
  std::optional<duration> timeout{};
};

/// The options of a child task or child workflow.
struct child_options {
  /// The name of its entry in the journal. Default: its type.
  std::string name{};
  /// The child goes on when the run ends or is canceled.
  bool detach = false;
  task_options task{};
};

using durable::approval_options;
/// The outcome of an approval. It converts to true if it approves.
using approval_answer = durable::answer;

/// The base of the failures that a journal records. Every replay throws the same one.
class entry_failed : public failure {
 public:
  entry_failed(const std::string& message, const v1::JournalEntry& entry);
  /// The entry's name and count, such as "charge" or "charge#2".
  [[nodiscard]] const std::string& entry() const noexcept { return entry_; }
  /// The entry's number in the journal.
  [[nodiscard]] std::uint32_t number() const noexcept { return number_; }

 private:
  std::string entry_;
  std::uint32_t number_;
};

/// A step has failed for good. error_type() is the class of its last exception.
struct step_failed : entry_failed {
  using entry_failed::entry_failed;
};
/// A child was refused, has failed, or was canceled by somebody else.
struct child_failed : entry_failed {
  using entry_failed::entry_failed;
};
/// No signal has come within the wait's timeout.
struct signal_timeout : entry_failed {
  using entry_failed::entry_failed;
};
/// The workflow waits for a call that it has canceled itself.
struct call_withdrawn : entry_failed {
  using entry_failed::entry_failed;
};

/// The run is canceled, or past its total timeout. That is final: each later call outside a shield throws it again.
struct run_canceled : failure {
  run_canceled() : failure("the run is canceled", {}, final_state::canceled) {}
};

// These three work only on the thread that runs a step. Elsewhere they throw std::logic_error.

/// An idempotency key for other services: all tries of this step have it, and no other step does.
[[nodiscard]] std::string step_key();
/// Is stopped by the step's timeout, by a cancel outside a shield, and when the worker stops. Throw to give up, because
/// a value that the step returns counts as its result. A step without a result that has taken the token cannot show
/// that it has done its work, so it counts as stopped.
///
/// A step that still runs 5 seconds after a cancel is hung, and the run goes on without it, except inside with_undo().
[[nodiscard]] std::stop_token step_stop_token();
/// Adds a line to the run's log.
void step_log(std::string_view line);

class app_attempt;
class context;

namespace detail {

class workflow_attempt;

/// Whether this program evaluates the arguments of a function from right to left.
inline bool evaluates_backwards() {
  int count = 0;
  const auto next = [&count] { return ++count; };
  return std::greater<int>{}(next(), next());
}

/// Identifies the statement that waits: as a temporary, it lives until that statement ends.
struct call_site {
  // NOLINTNEXTLINE(google-explicit-constructor): it is made from {}
  call_site(const char* in_file = __builtin_FILE(), const char* in_function = __builtin_FUNCTION())
      : file(in_file), function(in_function) {}

  const char* file;
  const char* function;
  mutable std::shared_ptr<const std::string> wait;  // set by workflow_attempt::refuse_equal_wait()
};

/// The name of a wait. Pass any kind of string.
struct call_name : call_site {
  template <class Text>
  requires std::is_convertible_v<const Text&, std::string_view>
  // NOLINTNEXTLINE(google-explicit-constructor)
  call_name(const Text& name, const char* in_file = __builtin_FILE(), const char* in_function = __builtin_FUNCTION())
      : call_site(in_file, in_function), text(name) {}

  std::string_view text;
};

/// Runs a workflow's body for one attempt, and returns its result as JSON. For any other ending, it throws
/// durable::suspended, and the replayer amends the report.
/// The last argument is a default so that the program's compiler evaluates it, and not the library's.
std::string run_workflow(const app_attempt& attempt,
                         const std::function<std::string(context&, std::string_view input)>& body,
                         bool is_backwards = evaluates_backwards());

/// Throws bad_value unless a child's result is a T.
template <class T>
void check_result([[maybe_unused]] std::string_view value) {
  if constexpr (!std::is_void_v<T>) static_cast<void>(hive::decode<T>(value, "result"));
}

/// A step with its arguments. `run` owns copies of them, and returns the result as JSON.
struct bound_step {
  std::string name;
  step_options options;
  std::string arguments;  // a JSON list of the data; empty without any
  std::function<std::string()> run;
};

template <class Argument, class Plain = std::decay_t<Argument>>
using step_argument =
    std::conditional_t<std::is_same_v<Plain, std::string_view> ||
                           (std::is_array_v<std::remove_reference_t<Argument>> && is_one_of<Plain, char*, const char*>),
                       std::string, Plain>;

template <class Argument>
using passed_to_step = const std::unwrap_reference_t<step_argument<Argument>>&;

template <class Function, class... Args>
using step_result_of = std::remove_cvref_t<std::invoke_result_t<const Function&, passed_to_step<Args>...>>;

/// Explains what is wrong with a step. Callers test the result, so that the compiler shows no further error.
template <class Function, class... Args>
constexpr bool check_step() {
  constexpr bool has_state = std::is_class_v<Function> && !std::is_empty_v<Function>;
  constexpr bool has_pointer = (std::is_pointer_v<step_argument<Args>> || ...);
  constexpr bool has_context = (std::is_same_v<std::remove_cvref_t<passed_to_step<Args>>, context> || ...);
  constexpr bool fits = std::is_invocable_v<const Function&, passed_to_step<Args>...>;
  static_assert(!has_state, "a step must capture nothing: pass data as arguments, and a service as std::ref(service)");
  static_assert(!has_pointer, "a step takes no raw pointer: pass the data itself, or a service as std::ref(service)");
  static_assert(!has_context, "a step cannot use the context: call hive::step_key() or hive::step_log() instead");
  static_assert(has_state || has_pointer || has_context || fits,
                "a step's arguments must fit its function, which takes data by value or by const reference");
  if constexpr (fits) {
    static_assert(!narrowing_call<Function, passed_to_step<Args>...>,
                  "a step's argument would be narrowed: give it the type of the function's parameter");
  }
  return !has_state && !has_pointer && !has_context && fits;
}

template <class Argument>
void add_argument(std::string& list, const Argument& argument) {
  if constexpr (!is_a<Argument, std::reference_wrapper> && !is_a<Argument, std::shared_ptr>)
    list += (list.empty() ? "[" : ",") + hive::encode(argument, "argument");
}

template <bool KeepsResult, class Function, class... Args>
bound_step bind_step(std::string name, const step_options& options, Function function, Args... args) {
  std::string list;
  (detail::add_argument(list, args), ...);
  if (!list.empty()) list += ']';
  auto run = [function, bound = std::make_tuple(std::move(args)...)]() -> std::string {
    if constexpr (KeepsResult) {
      return hive::encode(std::apply(function, bound), "result");
    } else {
      static_cast<void>(std::apply(function, bound));
      return {};
    }
  };
  return {std::move(name), options, std::move(list), std::move(run)};
}

/// Keeps what a block returns, so that code which knows no types can run the block.
template <class Block, class Runner>
auto run_block(const Block& block, const Runner& runner) {
  if constexpr (std::is_void_v<std::invoke_result_t<const Block&>>) {
    runner(block);
  } else {
    std::optional<std::invoke_result_t<const Block&>> result;
    runner([&] { result.emplace(block()); });
    return *std::move(result);
  }
}

}  // namespace detail

/// A child, sleep, signal or approval that has been started. It may be copied, and is valid until the workflow's
/// function ends.
class any_pending {
 public:
  /// Withdraws the call, unless its outcome has been received. A child is canceled, but may still complete. Does not
  /// wait, and is ignored outside the shield in which the call was started.
  void cancel() const;

 protected:
  friend class context;
  any_pending(context& owner, durable::handle started) : owner_(&owner), handle_(started) {}

  context* owner_;
  durable::handle handle_;
};

/// A started call whose result is a T.
template <class T>
class pending : public any_pending {
 public:
  /// Waits for the result. Throws as the blocking call does, or call_withdrawn after cancel().
  T result(const detail::call_site& site = {}) const;  // NOLINT(modernize-use-nodiscard): callers may only wait

 protected:
  friend class context;
  explicit pending(const any_pending& started) : any_pending(started) {}
};

/// A started child.
template <class T>
class pending_child : public pending<T> {
 public:
  /// The child's task id.
  [[nodiscard]] std::string id() const;
  /// Sends the child a signal, exactly once. Throws step_failed if the child has ended.
  template <class Value = raw_json>
  void signal(std::string_view name, const Value& value = {}) const;

 private:
  friend class context;
  explicit pending_child(const any_pending& started) : pending<T>(started) {}
};

/// Collects the steps that take back the work of a block. See context::with_undo().
class undo {
 public:
  undo(const undo&) = delete;
  undo& operator=(const undo&) = delete;

  /// Adds a step that runs if the block fails or is canceled. Add it before the work that it takes back, because that
  /// work can have its effect and still fail. The arguments are as for context::step(), and the result is dropped.
  ///
  /// The step is shielded, and is retried until it succeeds, throws hive::failure, or reaches its own `max_attempts`.
  /// A deployment that drops it or changes its arguments parks the runs that are inside the block. In nested blocks,
  /// add only to the innermost one.
  template <class Function, class... Args>
  void add(std::string name, const step_options& options, Function function, Args&&... args) {
    if constexpr (detail::check_step<Function, Args...>()) {
      push(detail::bind_step<false>(std::move(name), options, function,
                                    detail::step_argument<Args>(std::forward<Args>(args))...));
    }
  }
  template <class Function, class... Args>
  requires(!std::is_same_v<Function, step_options>) void add(std::string name, Function function, Args&&... args) {
    add(std::move(name), step_options{}, function, std::forward<Args>(args)...);
  }

 private:
  friend class context;
  explicit undo(detail::workflow_attempt& running) : attempt_(running) {}
  void push(detail::bound_step step);

  detail::workflow_attempt& attempt_;
  std::vector<detail::bound_step> steps_;
};

/// A workflow's access to its journal. Valid until the workflow's function ends.
///
/// Calls block. A long wait frees the worker's slot by unwinding the function with durable::suspended, which is no
/// std::exception. So never make a call in a `noexcept` function, and rethrow from `catch (...)`.
///
/// Only the workflow's own thread may make calls, except id() and log(). A call parks the run if it comes from another
/// thread, from a step, or from a destructor while an exception unwinds. It then returns an empty value, or in a step
/// it throws.
///
/// Compilers evaluate arguments in different orders, so they could swap equal calls in one statement. Two waits of the
/// same kind and name there park the run. A run that has repeated any call, with the same name and data, is parked
/// by a program with the other order.
///
/// A name is any kind of string, with 1 to 128 bytes and no '#'. Any call may throw run_canceled.
class context {
  // Callers pass a string for the first, and nothing for the second.
  using call_name = detail::call_name;
  using call_site = detail::call_site;

 public:
  context(const context&) = delete;
  context& operator=(const context&) = delete;

  /// The run's task id.
  [[nodiscard]] std::string id() const;
  /// Adds a line to the run's log, unless this code has run before and is only being replayed.
  void log(std::string_view line) const;

  // ---- steps -----------------------------------------------------------------------------------

  /// Calls `function(args...)` unless its result is recorded, and returns once the result is durable. An exception is
  /// retried, except for hive::failure and bad_value. After the last try, the call throws step_failed. So it does if
  /// the result cannot be encoded or is too large, and the function then does not run again.
  ///
  /// `function` must capture nothing, because a replay skips it. Its arguments are of two kinds:
  /// - Data is copied. The journal keeps only its digest, and a replay with other data parks the run.
  /// - A service is passed as std::ref(service) or in a std::shared_ptr, and is not compared.
  ///
  ///     const auto payment = ctx.step("charge", &bank::charge, std::ref(payments), id, cents);
  template <class Function, class... Args>
  auto step(std::string_view name, const step_options& options, Function function, Args&&... args) {
    if constexpr (detail::check_step<Function, Args...>()) {
      using result_type = detail::step_result_of<Function, Args...>;
      return read<result_type>(run_step(detail::bind_step<!std::is_void_v<result_type>>(
          std::string{name}, options, function, detail::step_argument<Args>(std::forward<Args>(args))...)));
    }
  }
  template <class Function, class... Args>
  requires(!std::is_same_v<Function, step_options>) auto step(std::string_view name, Function function,
                                                              Args&&... args) {
    return step(name, step_options{}, function, std::forward<Args>(args)...);
  }

  // These values are the same in every replay. To add a call before a recorded one, give it another name.

  /// A random UUID.
  [[nodiscard]] std::string uuid(std::string_view name = "uuid");
  /// The time on the node's clock, which also ends sleeps.
  [[nodiscard]] std::chrono::sys_time<duration> now(std::string_view name = "now");
  /// A random number from 0 up to, but not including, 1.
  [[nodiscard]] double random(std::string_view name = "random");

  // ---- waits -----------------------------------------------------------------------------------

  /// Waits without holding a slot. The end is fixed when the sleep begins.
  void sleep(const call_name& name, duration length) { start_sleep(name, length).result(); }

  /// Takes the next signal of this name, or throws signal_timeout. A value that is no T throws bad_value. If you do not
  /// catch that, the signal is rejected, and the run waits for the next one.
  template <class T = void>
  T signal(const call_name& name, std::optional<duration> timeout = {}) {
    return start_signal<T>(name, timeout).result(name);
  }

  /// Waits for a person's answer, or for the timeout in `options`. A replay with another prompt parks the run.
  [[nodiscard]] approval_answer approval(const call_name& name, const approval_options& options = {}) {
    return start_approval(name, options).result();
  }

  /// Runs a task or workflow as a child, and returns its result or throws child_failed. A task that uses up its default
  /// attempts on errors parks this run, and keeps trying. A replay with another input parks the run.
  template <class Out, class In, bool IsWorkflow>
  Out call(const declaration<Out(In), IsWorkflow>& called, const std::type_identity_t<In>& input,
           const child_options& options = {}) {
    return start(called, input, options).result();
  }
  template <class Out, bool IsWorkflow>
  Out call(const declaration<Out(), IsWorkflow>& called, const child_options& options = {}) {
    return start(called, options).result();
  }

  // ---- waiting for several things --------------------------------------------------------------

  /// Like call(), but does not wait. Children are created together, at the next step or wait. Before the run completes,
  /// it waits for the children that you have neither awaited, canceled nor detached, and their failure fails it.
  template <class Out, class In, bool IsWorkflow>
  pending_child<Out> start(const declaration<Out(In), IsWorkflow>& called, const std::type_identity_t<In>& input,
                           const child_options& options = {}) {
    return pending_child<Out>{start_child(called, hive::encode(input, "payload"), options, detail::check_result<Out>)};
  }
  template <class Out, bool IsWorkflow>
  pending_child<Out> start(const declaration<Out(), IsWorkflow>& called, const child_options& options = {}) {
    return pending_child<Out>{start_child(called, detail::no_input, options, detail::check_result<Out>)};
  }

  /// Like sleep(), signal() and approval(), but these do not wait.
  [[nodiscard]] pending<void> start_sleep(const call_name& name, duration length);
  template <class T = void>
  [[nodiscard]] pending<T> start_signal(const call_name& name, std::optional<duration> timeout = {}) {
    const auto check = [](std::string_view value) { static_cast<void>(hive::decode<T>(value, "signal")); };
    return pending<T>{open_signal(name, timeout, check)};
  }
  [[nodiscard]] pending<approval_answer> start_approval(const call_name& name, const approval_options& options = {});

  /// Waits until all calls have ended, and throws the earliest failure. Once one has failed, the children that only
  /// keep trying are canceled. Returns a tuple of the results that are not void.
  template <class... T>
  auto all(const pending<T>&... calls) {
    wait_all({calls...});
    return std::tuple_cat(as_tuple(calls)...);
  }
  /// The same for a list. Returns a vector of the results, unless they are void or the list is of any_pending.
  template <class Pending>
  auto all(const std::vector<Pending>& calls) {
    wait_all({calls.begin(), calls.end()});
    if constexpr (requires { requires !std::is_void_v<decltype(calls[0].result())>; }) {
      std::vector<decltype(calls[0].result())> results;
      results.reserve(calls.size());
      for (const Pending& one : calls) results.push_back(one.result());
      return results;
    }
  }

  /// Waits until one of the calls has ended, and returns its index. Read its outcome with result(). The others go on,
  /// and a signal that loses is not taken.
  template <class... T>
  std::size_t first(const pending<T>&... calls) {
    return wait_first({calls...});
  }
  template <class Pending>
  std::size_t first(const std::vector<Pending>& calls) {
    return wait_first({calls.begin(), calls.end()});
  }

  // ---- cleanup ---------------------------------------------------------------------------------

  /// Runs `block(undo&)`, and returns its result. If a hive::failure or a cancel ends the block, its unfinished calls
  /// are canceled, the steps that it has added to the `undo` run in reverse order, and the exception goes on. Any other
  /// exception parks the run and undoes nothing. The block's end waits for its children, as the run's end does. A
  /// block that has succeeded is never undone, even if a block around it fails.
  ///
  ///     ctx.with_undo([&](hive::undo& undo) {
  ///       undo.add("refund", &bank::refund, std::ref(payments), id);
  ///       ctx.step("charge", &bank::charge, std::ref(payments), id, cents);
  ///       ctx.call(ship, parcel);
  ///     });
  template <class Block>
  auto with_undo(Block&& block) {
    undo steps{attempt_};
    return detail::run_block([&] { return block(steps); }, [&](const auto& run) { run_undoable(steps, run); });
  }

  /// Runs `block()`, and returns its result. The run's cancel reaches neither its calls nor its children, but the first
  /// call after it. Use it for cleanup in a `catch` block, and for steps that must not be separated.
  template <class Block>
  auto shield(Block&& block) {
    return detail::run_block([&] { return block(); }, [&](const auto& run) { run_shielded(run); });
  }

  // ---- changing the code -----------------------------------------------------------------------

  /// Guards a change: false in runs that had passed this point before the call was added, and true in all others.
  [[nodiscard]] bool changed(std::string_view name);
  /// From here on, a step or child whose arguments differ from the recorded ones gets the recorded result, with a
  /// warning. So does a repeated call after a change of the compiler. Use it for one deployment, after a harmless
  /// change. It does not apply to an undo.
  void accept_changed_arguments();

  /// Begins again under the same id, with this input and an empty journal. Signals that were not taken are kept.
  /// `self` is this workflow's declaration. A restart inside with_undo() parks the run.
  template <class Out, class In>
  [[noreturn]] void restart(const workflow<Out(In)>& self, const std::type_identity_t<In>& input) {
    restart_with(self, hive::encode(input, "payload"));
  }
  template <class Out>
  [[noreturn]] void restart(const workflow<Out()>& self) {
    restart_with(self, detail::no_input);
  }

 private:
  friend class detail::workflow_attempt;
  friend class any_pending;
  template <class T>
  friend class pending;
  template <class T>
  friend class pending_child;

  explicit context(detail::workflow_attempt& running) : attempt_(running) {}

  // A null entry means that the call was refused without an exception.
  const v1::JournalEntry* run_step(const detail::bound_step& step);
  void check_signal_order(const any_pending& call, const call_site& site);
  const v1::JournalEntry* wait_for(const any_pending& call);
  const v1::JournalEntry* send_to(const any_pending& child, std::optional<std::string_view> signal,
                                  const std::string& value);
  approval_answer answer_of(const any_pending& call);
  any_pending start_child(const detail::declared& called, std::string payload, const child_options& options,
                          void (*check)(std::string_view));
  any_pending open_signal(const call_name& name, std::optional<duration> timeout, void (*check)(std::string_view));
  void wait_all(const std::vector<any_pending>& calls);
  std::size_t wait_first(const std::vector<any_pending>& calls);
  void run_undoable(undo& steps, const std::function<void()>& block);
  void run_shielded(const std::function<void()>& block);
  [[noreturn]] void restart_with(const detail::declared& self, std::string payload);
  static std::string_view value_of(const v1::JournalEntry& entry);
  static std::vector<durable::handle> handles_of(const std::vector<any_pending>& calls);
  /// Parks the run and unwinds it, unless the entry is a signal.
  void refuse_value(const v1::JournalEntry& entry, const bad_value& misfit);

  template <class T>
  T read(const v1::JournalEntry* entry) {
    if constexpr (!std::is_void_v<T>) {
      if constexpr (std::is_default_constructible_v<T>) {
        if (entry == nullptr) return T{};
      }
      if (entry == nullptr) throw durable::suspended{};
      try {
        return hive::decode<T>(value_of(*entry), "result");
      } catch (const bad_value& misfit) {
        refuse_value(*entry, misfit);
        throw;
      }
    }
  }

  template <class T>
  static auto as_tuple(const pending<T>& call) {
    if constexpr (std::is_void_v<T>) {
      return std::tuple<>{};
    } else {
      return std::tuple<T>{call.result()};
    }
  }

  detail::workflow_attempt& attempt_;
};

template <class T>
T pending<T>::result(const detail::call_site& site) const {
  owner_->check_signal_order(*this, site);
  if constexpr (std::is_same_v<T, approval_answer>) {
    return owner_->answer_of(*this);
  } else {
    return owner_->read<T>(owner_->wait_for(*this));
  }
}

template <class T>
std::string pending_child<T>::id() const {
  return this->owner_->template read<std::string>(this->owner_->send_to(*this, std::nullopt, {}));
}

template <class T>
template <class Value>
void pending_child<T>::signal(std::string_view name, const Value& value) const {
  this->owner_->send_to(*this, name, hive::encode(value));
}

}  // namespace hive
