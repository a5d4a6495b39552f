#include "client/serving/handler_call.hpp"

#include <utility>

#include "client/session/app_attempt.hpp"
#include "client/session/worker_session.hpp"
#include "client/values/file_references.hpp"

namespace hive {

task_output output_of(std::string json) {
  task_output output;
  for (v1::FileRef& named : detail::files_in(json)) *output.files.emplace_back().mutable_file() = std::move(named);
  output.payload = std::move(json);
  return output;
}

task_outcome call_app_handler(const detail::handler_body& handler, task_context& running) try {
  if (!running.spec().input_files().empty() || !running.spec().outputs().empty())
    throw failure{"a C++ app has no folder for input_files or outputs; put a hive::file into the input or result"};
  const auto kept = std::make_shared<const app_attempt>(running);
  if (const auto* const body = std::get_if<detail::workflow_body>(&handler)) {
    const handler_scope scope{*kept, handler_scope::kind::workflow};
    return output_of((*body)(*kept));
  }
  const handler_scope scope{*kept, handler_scope::kind::task_or_step, kept->task()->stop.get_token()};
  job current{kept};
  if (const auto* const body = std::get_if<detail::task_body>(&handler))
    return output_of((*body)(current, running.payload()));
  std::get<detail::deferred_body>(handler)(current, running.payload(), detail::untyped_reply{*kept});
  return task_output{};
} catch (const durable::suspended&) {
  return task_canceled{};  // the replayer decides what is reported
} catch (...) {
  return failure_of(std::current_exception());
}

}  // namespace hive
