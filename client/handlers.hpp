#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "client/job.hpp"
#include "client/narrowing.hpp"
#include "client/values.hpp"
#include "client/workflow.hpp"

/// How app::on() checks a handler, and erases its type. Nothing here is for programs.
namespace hive::detail {

/// The three kinds of handler. Inputs and results are JSON.
using task_body = std::function<std::string(job&, std::string_view input)>;
using deferred_body = std::function<void(job&, std::string_view input, untyped_reply)>;
using workflow_body = std::function<std::string(const app_attempt&)>;
using handler_body = std::variant<task_body, deferred_body, workflow_body>;

/// A retry_later that names the type of its error, as a `failure` can.
struct typed_retry : retry_later {
  typed_retry(const std::string& message, std::string type, duration delay)
      : retry_later(message, delay), error_type(std::move(type)) {}
  std::string error_type;
};

/// Makes a worker stop serving one type, for example because the actor behind it has died, until app::on() replaces the
/// handler. Tasks that have not started go back uncounted, and the handler must still end those that it has. Other
/// types are not disturbed. Thread-safe, never blocks, and does nothing once the handler is replaced or the app is
/// gone. app::on() passes one to a handler that has a member `set_withdrawal`.
using withdrawal = std::function<void(const std::string& why)>;

/// Calls a handler with its context if it takes one.
template <class Handler, class Context, class... Arguments>
requires std::is_invocable_v<const Handler&, Context&, Arguments...> ||
    std::is_invocable_v<const Handler&, Arguments...>
decltype(auto) invoke_handler(const Handler& handler, Context& first, Arguments&&... arguments) {
  if constexpr (std::is_invocable_v<const Handler&, Context&, Arguments...>) {
    return std::invoke(handler, first, std::forward<Arguments>(arguments)...);
  } else {
    return std::invoke(handler, std::forward<Arguments>(arguments)...);
  }
}

template <class Handler, class Context, class... Arguments>
using handler_result = decltype(detail::invoke_handler(std::declval<const Handler&>(), std::declval<Context&>(),
                                                       std::declval<Arguments>()...));

template <class Handler, class Context, class... Arguments>
concept handler_for = requires {
  typename handler_result<Handler, Context, Arguments...>;
};

template <class Returned, class Out>
concept result_for = std::is_same_v<std::remove_cvref_t<Returned>, Out> ||
    (std::is_convertible_v<Returned, Out> && !narrows<std::remove_cvref_t<Returned>, Out>);

/// The input of a declaration without one. It refuses a payload with members, which would otherwise be ignored.
struct no_members {};

/// Throws bad_value if a payload does not fit a declaration's input.
using input_check = void (*)(std::string_view payload);

template <class Input>
void check_input(std::string_view payload) {
  static_cast<void>(decode_input<std::conditional_t<std::is_void_v<Input>, no_members, Input>>(payload));
}

/// Decodes the input, and calls a handler with it and `rest`. `Input` is the declaration's input, or nothing.
/// A result is copied if it is a reference, because it may refer to the input.
template <class... Input, class Handler, class Context, class... Rest>
auto invoke_with_input(const Handler& handler, Context& current, std::string_view input, Rest&&... rest) {
  static_assert(!narrowing_call<Handler, Context&, Input..., Rest...> && !narrowing_call<Handler, Input..., Rest...>,
                "the handler's parameter would narrow the input: give it the type in the declaration");
  if constexpr (sizeof...(Input) == 0) decode_input<no_members>(input);
  return detail::invoke_handler(handler, current, decode_input<Input>(input)..., std::forward<Rest>(rest)...);
}

template <class Out, class Context, class... Input, class Handler>
handler_body make_body(const std::shared_ptr<Handler>& handler) {
  constexpr bool is_task = std::is_same_v<Context, job>;
  if constexpr (is_task && !handler_for<Handler, job, Input...> && handler_for<Handler, job, Input..., reply<Out>>) {
    static_assert(std::is_void_v<handler_result<Handler, job, Input..., reply<Out>>>,
                  "a handler that takes a reply returns nothing: pass the result to reply.send()");
    return deferred_body{[handler](job& current, std::string_view input, untyped_reply answer) {
      invoke_with_input<Input...>(*handler, current, input, reply<Out>{std::move(answer)});
    }};
  } else if constexpr (!handler_for<Handler, Context, Input...>) {
    static_assert(!is_task, "a task's handler takes ([hive::job&,] input[, hive::reply<result>]), and is not mutable");
    static_assert(is_task, "a workflow's handler takes (hive::context&, input), and is not mutable");
    return {};
  } else if constexpr (!result_for<handler_result<Handler, Context, Input...>, Out>) {
    static_assert(sizeof(Handler) == 0,
                  "the handler must return the result type of its declaration, without narrowing");
    return {};
  } else {
    std::function<std::string(Context&, std::string_view)> body = [handler](Context& current, std::string_view input) {
      if constexpr (std::is_void_v<Out>) {
        invoke_with_input<Input...>(*handler, current, input);
        return std::string{"null"};
      } else {
        return encode<Out>(invoke_with_input<Input...>(*handler, current, input), "result");
      }
    };
    if constexpr (is_task) {
      return body;
    } else {
      return workflow_body{[body](const app_attempt& attempt) { return detail::run_workflow(attempt, body); }};
    }
  }
}

}  // namespace hive::detail
