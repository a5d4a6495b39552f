#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/declarations.hpp"
#include "client/narrowing.hpp"
#include "client/values.hpp"

/// Plans: graphs of tasks and workflows, which the node runs as soon as their inputs are ready.
namespace hive {

class plan;

namespace detail {
class app_state;
}

/// A step of a plan. It is only a name, and may be copied.
class any_step {
 public:
  [[nodiscard]] const std::string& name() const { return name_; }

 private:
  friend class plan;
  any_step(std::uint64_t owner, std::string name) : owner_(owner), name_(std::move(name)) {}

  std::uint64_t owner_;
  std::string name_;
};

/// A step whose result is a T. As an argument of a later step, it stands for that result.
template <class T>
class plan_step : public any_step {
 private:
  friend class plan;
  explicit plan_step(any_step added) : any_step(std::move(added)) {}
};

struct plan_step_options {
  /// Steps that must complete first, besides those among the arguments.
  std::vector<any_step> needs{};
  /// `retention` does not apply, because a step is purged with its plan.
  task_options task{};
};

struct plan_settings {
  /// A name for people.
  std::string name{};
  /// After a step has failed, the steps that do not need it still run. Otherwise no further step starts.
  bool continues_after_failure = false;
  /// The longest time from the submission to the plan's end. 0 means no limit.
  duration deadline{};
  /// How many steps may be in progress at a time. 0 means no limit.
  std::uint32_t max_parallel = 0;
};

namespace detail {

template <class T>
using without_optional = typename std::conditional_t<is_a<T, std::optional>, T, std::optional<T>>::value_type;

template <class Argument>
inline constexpr bool is_step_list = false;
template <class T>
inline constexpr bool is_step_list<std::vector<plan_step<T>>> = true;

/// Writes an argument as a T, and adds the steps that it names to `used`.
template <class T, class Argument>
void write_argument(json_writer& to, std::vector<any_step>& used, const Argument& argument) {
  using plain = without_optional<T>;
  if constexpr (is_a<Argument, plan_step>) {
    static_assert(is_one_of<Argument, plan_step<T>, plan_step<plain>> || std::is_same_v<plain, raw_json>,
                  "the result of this step has another type than the member of the input that it fills");
    used.push_back(argument);
    to.literal("{\"hive_result_of\":" + hive::encode(argument.name()) + "}");
  } else if constexpr (is_step_list<Argument> && is_a<plain, std::vector>) {
    to.open('[');
    for (const auto& step : argument) write_argument<typename plain::value_type>(to, used, step);
    to.close(']');
  } else if constexpr (is_integer<Argument> && is_integer<plain>) {
    // A literal is an int, so only its value can show whether it fits.
    detail::write_value(to, hive::decode<plain>(std::to_string(argument), ""));
  } else if constexpr (std::is_convertible_v<const Argument&, T>) {
    static_assert(!narrows<std::decay_t<const Argument>, T>,
                  "this argument would be narrowed: give it the type of its member");
    detail::write_value(to, static_cast<const T&>(argument));
  } else {
    static_assert(never<T>, "this argument has another type than the member of the input that it fills");
  }
}

template <class T, class Argument>
void write_named_argument(json_writer& to, std::vector<any_step>& used, std::string_view name,
                          const Argument& argument) try {
  to.key(name);
  write_argument<T>(to, used, argument);
} catch (const bad_value&) {
  rethrow_in_member(name);
}

template <class In, std::size_t... Index, class... Args>
void write_arguments(json_writer& to, std::vector<any_step>& used, std::index_sequence<Index...> /*all*/,
                     const Args&... args) {
  to.open('{');
  (write_named_argument<member_type<In, Index>>(to, used, member_names<In>[Index], args), ...);
  to.close('}');
}

/// Passes a result as a whole input. An input refuses a member that the earlier task has gained, so this names each
/// member, as Python does. A marker fails for an absent member, so a struct with an optional one is passed whole.
template <class In, std::size_t... Index>
void write_result(json_writer& to, std::vector<any_step>& used, std::index_sequence<Index...> /*all*/,
                  const plan_step<In>& step) {
  if constexpr (sizeof...(Index) == 0 || (is_a<member_type<In, Index>, std::optional> || ...)) {
    write_argument<In>(to, used, step);
  } else {
    to.open('{');
    for (const std::string_view name : member_names<In>) {
      used.push_back(step);
      to.key(name);
      to.literal("{\"hive_result_of\":" + hive::encode(step.name()) + ",\"path\":[" + hive::encode(name) + "]}");
    }
    to.close('}');
  }
}

template <class In, class... Args>
std::string step_payload(std::vector<any_step>& used, const Args&... args) try {
  json_writer to;
  if constexpr (std::is_void_v<In>) {
    static_assert(sizeof...(Args) == 0, "this task takes no input");
    to.literal(no_input);
  } else if constexpr (is_stored_by_member<In> && sizeof...(Args) == 1 &&
                       (std::is_same_v<Args, plan_step<In>> && ...)) {
    if constexpr (check_struct<In>()) write_result<In>(to, used, member_indices<In>{}, args...);
  } else if constexpr (!is_stored_by_member<In> || (sizeof...(Args) == 1 && (std::is_same_v<Args, In> && ...))) {
    static_assert(sizeof...(Args) == 1, "give one argument: the task's input");
    (write_argument<In>(to, used, args), ...);
  } else if constexpr (check_struct<In>() && sizeof...(Args) == member_count<In>) {
    write_arguments<In>(to, used, member_indices<In>{}, args...);
  } else {
    static_assert(never<In>, "give one argument for each member of the task's input, or the whole input");
  }
  return to.finish();
} catch (const bad_value&) {
  rethrow_in("payload");
}

}  // namespace detail

/// Collects the steps of a plan for app::run() or app::submit(), and can be submitted any number of times. One thread
/// at a time may add steps.
///
///     hive::plan plan;
///     const auto a = plan.add("a", add, 1, 2);
///     const auto b = plan.add("b", {.task = {.queue = "fast"}}, add, 3, 4);
///     const int sum = app.run(plan, plan.add("sum", add, a, b));
class plan {
 public:
  explicit plan(const plan_settings& settings = {});
  ~plan();
  plan(plan&& other) noexcept;
  plan& operator=(plan&& other) noexcept;

  /// Adds a task or workflow as a step. Give one argument for each member of its input, in order, or one for the whole
  /// input. An argument is a value, an earlier step, or a std::vector of earlier steps. The new step needs those, and
  /// gets their results. An argument of the wrong type does not compile.
  ///
  /// Throws bad_value for a value that does not fit. Throws call_error for a name that is taken, a step of another plan
  /// or a wrong option. The plan is then unchanged.
  template <class Signature, bool IsWorkflow, class... Args>
  auto add(std::string name, const plan_step_options& options, const declaration<Signature, IsWorkflow>& called,
           const Args&... args) {
    using types = declaration<Signature, IsWorkflow>;
    std::vector<any_step> used;
    std::string payload = detail::step_payload<typename types::input>(used, args...);
    return plan_step<typename types::output>{append(std::move(name), options, called, std::move(payload), used)};
  }
  template <class Signature, bool IsWorkflow, class... Args>
  auto add(std::string name, const declaration<Signature, IsWorkflow>& called, const Args&... args) {
    return add(std::move(name), {}, called, args...);
  }

 private:
  friend class app;
  struct draft;

  any_step append(std::string name, const plan_step_options& options, const detail::declared& called,
                  std::string payload, const std::vector<any_step>& used);
  /// Returns the id of the plan's own task.
  std::uint64_t submit(detail::app_state& state, const any_step& result, std::string idempotency_key) const;
  void check_usable() const;
  void check_own(const any_step& step, const char* field) const;

  std::unique_ptr<draft> draft_;
};

}  // namespace hive
