// The conformance driver of hive::app. Usage: hive_conformance_app_driver describe|run|rehearse [SETTINGS]
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iostream>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <hive/hive.hpp>

#include "tests/conformance/drivers/cpp_actions.hpp"

using namespace conformance;

/// Actions and their values are any JSON.
template <>
struct hive::codec<json> {
  static raw_json encode(const json& value) { return {value.dump()}; }
  static json decode(const raw_json& stored) { return json::parse(stored.text); }
};

namespace {

constexpr hive::task<json(json)> plain_task{"cpp-app"};
constexpr hive::workflow<json(json)> workflow{"cpp-app.workflow"};
constexpr hive::workflow<json(json)> lenient_workflow{"cpp-app.lenient"};

hive::duration duration_at(const json& object, const char* key) {
  return hive::duration{object.value(key, std::int64_t{0})};
}

/// The payload's actions, unless a scenario has deployed others.
json deployed_actions(const json& payload) {
  if (!payload.contains("code")) return payload.at("actions");
  std::ifstream code{fs::path{payload.at("folder").get<std::string>()} / payload.at("code").get<std::string>()};
  return code ? json::parse(code) : payload.at("actions");
}

/// The actions with which the action `restart` begins again: one for each value so far, and then those after it.
json restarted_actions(const json& values, const json::const_iterator& restart, const json& actions) {
  json rest = json::array();
  for (const json& value : values) rest.push_back({{"value", value}});
  rest.insert(rest.end(), std::next(restart), actions.end());
  return rest;
}

/// Whether a child with these actions must be a workflow.
bool uses_journal(const json& actions) {
  return std::any_of(actions.begin(), actions.end(), [](const json& action) {
    for (const char* call :
         {"step", "signal", "sleep", "call", "restart", "changed", "child", "start", "shield", "number", "undo"}) {
      if (action.contains(call)) return true;
    }
    return action.contains("try") &&
           (uses_journal(action.at("try").at("actions")) || uses_journal(action.at("try").value("catch", json{})));
  });
}

/// Performs the actions of a task, of a workflow's body, or of a step.
class performer {
 public:
  /// A step has neither a job nor a context.
  performer(hive::app& app, fs::path folder, const hive::job* job, hive::context* context)
      : app_(app), folder_(std::move(folder)), job_(job), context_(context) {}

  json perform(const json& actions) {
    json values = json::array();
    for (auto at = actions.begin(); at != actions.end(); ++at) {
      if (at->contains("restart")) journal().restart(workflow, payload_of(restarted_actions(values, at, actions)));
      if (json value = act(at->begin().key(), at->begin().value()); !value.is_null())
        values.push_back(std::move(value));
    }
    return values;
  }

 private:
  using handle = std::variant<hive::pending<void>, hive::pending<json>, hive::pending_child<json>>;

  /// A step gets this as a service, so that its actions are no part of its digest.
  struct step_code {
    hive::app& app;
    fs::path folder;
    json actions;
  };

  /// Returns the action's value, or null if it has none.
  json act(const std::string& name, const json& argument) {
    const std::string text = argument.is_string() ? argument.get<std::string>() : "";
    if (name == "value") return argument;
    if (name == "repeat") return repeated(argument);
    if (name == "upload") return upload(text);
    if (name == "try") return attempt(argument);
    if (name == "throw") throw std::runtime_error{text};
    if (name == "fail") fail(argument);
    if (name == "note") {
      note(folder_, text);
    } else if (name == "note_key") {
      note(folder_, hive::step_key());
    } else if (name == "wait" || name == "linger" || name == "block") {
      wait(name, text);
    } else if (name == "log") {
      log(text);
    } else if (name == "progress") {
      job_->progress(argument.at("ppm").get<double>() / 1e6, argument.at("message"));
    } else {
      return call_journal(name, argument, text);
    }
    return nullptr;
  }

  json call_journal(const std::string& name, const json& argument, const std::string& text) {
    if (name == "step") return with_step(argument, [this](auto&&... step) { return journal().step(step...); });
    if (name == "number") return journal().signal<std::int64_t>(text);
    if (name == "shield") return journal().shield([&] { return perform(argument); });
    if (name == "undo") return run_undoable(argument);
    if (name == "await") return result_of(handles_.at(text));
    if (name == "id") return child(text).id();
    if (name == "changed") {
      const bool is_new = journal().changed(argument.at("name").get<std::string>());
      return perform(argument.value(is_new ? "then" : "else", json::array()));
    }
    if (name == "first") {
      std::vector<hive::any_pending> calls;
      for (const json& one : argument) calls.push_back(untyped(one));
      return argument.at(journal().first(calls));
    }
    if (name == "start") {
      const auto action = argument.at("action").begin();
      handles_.insert_or_assign(argument.at("as").get<std::string>(), start(action.key(), action.value()));
    } else if (name == "cancel") {
      untyped(text).cancel();
    } else if (name == "send") {
      child(argument.at("to")).signal(argument.at("signal").get<std::string>(), argument.at("value"));
    } else {
      return result_of(start(name, argument));
    }
    return nullptr;
  }

  handle start(const std::string& name, const json& argument) {
    if (name == "signal") return journal().start_signal<json>(argument.get<std::string>());
    if (name == "sleep")
      return journal().start_sleep(argument.at("name").get<std::string>(), duration_at(argument, "ms"));
    if (name != "call" && name != "child") throw std::logic_error{"the driver has no action " + name};
    const json called = name == "call" ? json{{"actions", argument}} : argument;
    const json payload = payload_of(called.at("actions"));
    const hive::child_options options{.name = called.value("name", plain_task.type),
                                      .task = {.limits = called.value("limits", std::vector<std::string>{})}};
    return uses_journal(called.at("actions")) ? journal().start(workflow, payload, options)
                                              : journal().start(plain_task, payload, options);
  }

  static json result_of(const handle& started) {
    if (const auto* call = std::get_if<hive::pending_child<json>>(&started)) return call->result();
    if (const auto* signal = std::get_if<hive::pending<json>>(&started)) return signal->result();
    std::get<hive::pending<void>>(started).result();
    return nullptr;
  }

  /// Calls `use` with the arguments that context::step() and undo::add() take.
  template <class Use>
  json with_step(const json& step, const Use& use) {
    hive::step_options options;
    if (step.contains("timeout_ms")) options.timeout = duration_at(step, "timeout_ms");
    if (step.contains("max_attempts")) options.max_attempts = step.at("max_attempts").get<std::uint32_t>();
    if (step.contains("max_attempts")) options.backoff = options.backoff_max = hive::duration{10};
    const auto body = [](const std::shared_ptr<step_code>& code, const auto&... /*argument*/) {
      return performer{code->app, code->folder, nullptr, nullptr}.perform(code->actions);
    };
    const auto code = std::make_shared<step_code>(step_code{app_, folder_, step.at("actions")});
    const auto name = step.at("name").get<std::string>();
    if (step.contains("argument")) return use(name, options, body, code, step.at("argument"));
    return use(name, options, body, code);
  }

  json run_undoable(const json& block) {
    return journal().with_undo([&](hive::undo& undo) {
      with_step(block.at("step"), [&](auto&&... step) {
        undo.add(step...);
        return json{};
      });
      return perform(block.at("actions"));
    });
  }

  json attempt(const json& block) {
    const auto recover = [&](const char* caught) {
      json values = perform(block.value("catch", json::array()));
      values.insert(values.begin(), caught);
      return values;
    };
    try {
      return perform(block.at("actions"));
    } catch (const stopped&) {
      return recover("canceled");
    } catch (const hive::run_canceled&) {
      return recover("canceled");
    } catch (const hive::call_withdrawn&) {
      return recover("canceled");
    } catch (const hive::entry_failed& failure) {
      return recover(failure.error_type() == "StepTimeout" ? "timed out" : "failed");
    }
  }

  [[noreturn]] static void fail(const json& how) {
    const auto message = how.at("message").get<std::string>();
    if (!how.value("is_retryable", false)) throw hive::failure{message};
    throw hive::retry_later{message, duration_at(how, "retry_after_ms"), duration_at(how, "hold_limits_ms")};
  }

  /// A workflow's body learns of a stop only through its journal calls.
  void wait(const std::string& action, const std::string& gate) const {
    if (action == "block" || context_ != nullptr) return await_gate(folder_, gate);
    const std::stop_token stop = job_ != nullptr ? job_->stop_token() : hive::step_stop_token();
    try {
      await_gate(folder_, gate, [&] { return stop.stop_requested(); });
    } catch (const stopped&) {
      if (action == "wait") throw;
      await_gate(folder_, gate);
    }
  }

  void log(const std::string& line) const {
    if (job_ != nullptr) return job_->log(line);
    if (context_ != nullptr) return context_->log(line);
    hive::step_log(line);
  }

  /// A workflow may transfer files only in a step.
  json upload(const std::string& text) {
    if (context_ != nullptr) {
      const json step = {{"name", "upload"}, {"actions", json::array({json{{"upload", text}}})}};
      return call_journal("step", step, {}).at(0);
    }
    static std::atomic<int> uploads{0};
    const fs::path path = fs::temp_directory_path() / ("upload-" + std::to_string(++uploads));
    std::ofstream{path} << text;
    return json::parse(hive::encode(app_.upload(path)));
  }

  [[nodiscard]] hive::context& journal() const {
    if (context_ == nullptr) throw std::logic_error{"only a workflow's body has a journal"};
    return *context_;
  }
  [[nodiscard]] hive::any_pending untyped(const std::string& name) const {
    return std::visit([](const hive::any_pending& call) { return call; }, handles_.at(name));
  }
  [[nodiscard]] const hive::pending_child<json>& child(const std::string& name) const {
    return std::get<hive::pending_child<json>>(handles_.at(name));
  }
  [[nodiscard]] json payload_of(const json& actions) const {
    return {{"folder", folder_.string()}, {"actions", actions}};
  }

  hive::app& app_;
  const fs::path folder_;
  const hive::job* const job_;
  hive::context* const context_;
  std::map<std::string, handle> handles_;
};

}  // namespace

int main(int argument_count, char** arguments) {
  const std::string command = argument_count > 1 ? arguments[1] : "";
  if (command == "describe") {
    const json features = {"certificates", "cluster",       "default_name",   "digests",  "drain",
                           "file_values",  "hung_handlers", "journal",        "logs",     "nohup",
                           "progress",     "retry_hints",   "step_arguments", "workflows"};
    std::cout << json{{"task_type", plain_task.type}, {"features", features}} << "\n";
    return 0;
  }
  if (argument_count != 3 || (command != "run" && command != "rehearse")) {
    std::cerr << "usage: hive_conformance_app_driver describe|run|rehearse [SETTINGS]\n";
    return 2;
  }
  const json settings = json::parse(arguments[2]);
  hive::app app{"conformance", {.slots = settings.value("slots", 1U), .version = settings.value("version", "")}};
  app.on(plain_task, [&app](hive::job& job, const json& payload) {
    return performer{app, payload.at("folder").get<std::string>(), &job, nullptr}.perform(deployed_actions(payload));
  });
  const auto run_workflow = [&app](hive::context& context, const json& payload) {
    return performer{app, payload.at("folder").get<std::string>(), nullptr, &context}.perform(
        deployed_actions(payload));
  };
  app.on(workflow, run_workflow);
  app.on(lenient_workflow, [run_workflow](hive::context& context, const json& payload) {
    context.accept_changed_arguments();
    return run_workflow(context, payload);
  });
  if (command == "run") return app.work();
  const hive::rehearsal found = app.rehearse();
  json broken = json::array();
  for (const hive::rehearsed_run& run : found.runs) broken.push_back(run.task_id);
  std::cerr << to_string(found);
  std::cout << broken << "\n";
  return 0;
}
