// The conformance driver of hive::worker. Usage: hive_conformance_driver describe|run [SETTINGS]
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/client.hpp"
#include "client/files.hpp"
#include "client/worker.hpp"
#include "tests/conformance/drivers/cpp_actions.hpp"

namespace {

using namespace conformance;
using std::chrono::milliseconds;

constexpr const char* task_type = "cpp";

/// The action `fail`. It carries more than its base can.
struct asked_failure : hive::task_error {
  asked_failure(const json& how, const json& values)
      : task_error(how.at("message").get<std::string>(), how.value("is_retryable", false)),
        delay(how.value("retry_after_ms", std::int64_t{0})),
        hold(how.value("hold_limits_ms", std::int64_t{0})),
        result(values.dump()) {}
  milliseconds delay;
  milliseconds hold;
  std::string result;
};

/// One attempt. The C++ SDK leaves declared inputs and outputs to the handler, so this class transfers them.
class attempt {
 public:
  explicit attempt(hive::task_context& task)
      : task_(task),
        payload_(json::parse(task.payload())),
        folder_(payload_.at("folder").get<std::string>()),
        work_(fs::temp_directory_path() / (to_string(task.id()) + "-" + std::to_string(task.attempt().value))),
        files_(hive::file_client{*hive::get_client()}.for_task(task.id(), task.attempt())) {}

  hive::task_outcome run() {
    try {
      fs::create_directories(work_);
      for (const auto& input : task_.spec().input_files())
        require(files_.get(input.file().tree(), work_ / input.path(), transfer()));
      const json values = perform(payload_.at("actions"));
      return hive::task_output{values.dump(), "application/json", store_outputs(/*has_completed=*/true)};
    } catch (const stopped&) {
      return hive::task_canceled{};
    } catch (const asked_failure& failure) {
      return hive::task_failure{.message = failure.what(),
                                .is_retryable = failure.is_retryable(),
                                .result = failure.result,
                                .hold_limits = failure.hold,
                                .retry_after = failure.delay,
                                .files = store_outputs(/*has_completed=*/false)};
    }
  }

 private:
  json perform(const json& actions) {
    json values = json::array();
    for (const json& action : actions) {
      if (action.contains("fail")) throw asked_failure{action.at("fail"), values};
      if (json value = act(action.begin().key(), action.begin().value()); !value.is_null())
        values.push_back(std::move(value));
    }
    return values;
  }

  /// Returns the action's value, or null if it has none.
  json act(const std::string& name, const json& argument) {
    const std::string text = argument.is_string() ? argument.get<std::string>() : "";
    if (name == "value") return argument;
    if (name == "repeat") return repeated(argument);
    if (name == "items") return items_of(text);
    if (name == "read") return read(text);
    if (name == "upload") return upload(text);
    if (name == "note") note(folder_, text);
    if (name == "wait") await_gate(folder_, text, [this] { return task_.is_canceled(); });
    if (name == "block") await_gate(folder_, text);
    if (name == "log") task_.log(hive::v1::TaskLogChunk::STREAM_STDOUT, text + "\n");
    if (name == "progress") task_.progress(argument.at("ppm").get<double>() / 1e6, argument.at("message"));
    if (name == "write") std::ofstream{work_ / argument.at("path").get<std::string>()} << repeated(argument);
    if (name == "publish") publish(text);
    return nullptr;
  }

  [[nodiscard]] json items_of(const std::string& pool) const {
    json items = json::array();
    for (const auto& share : task_.resources().shares()) {
      if (share.name() == pool) items = std::vector<std::string>{share.items().begin(), share.items().end()};
    }
    return items;
  }

  [[nodiscard]] std::string read(const std::string& path) const {
    std::ifstream file{work_ / path};
    return {std::istreambuf_iterator<char>{file}, {}};
  }

  void publish(const std::string& name) const {
    hive::v1::TaskEvent event;
    event.set_name(name);
    event.set_subject(to_string(task_.id()));
    require(hive::get_client()->publish(std::move(event)));
  }

  json upload(const std::string& text) {
    std::ofstream{work_ / "upload"} << text;
    const hive::v1::FileRef& file = store("", "upload");
    return {{"$file", file.tree()}, {"bytes", file.bytes()}};
  }

  const hive::v1::FileRef& store(const std::string& name, const std::string& path) {
    const auto file = files_.put(work_ / path, transfer());
    require(file);
    hive::v1::NamedFile& named = stored_.emplace_back();
    named.set_name(name);
    *named.mutable_file() = *file;
    return named.file();
  }

  std::vector<hive::v1::NamedFile> store_outputs(bool has_completed) {
    if (!has_completed) stored_.clear();
    for (const auto& output : task_.spec().outputs()) {
      const bool is_there = fs::exists(work_ / output.path());
      if (is_there && (has_completed || output.is_always())) store(output.name(), output.path());
      if (!is_there && has_completed && !output.is_optional())
        throw hive::task_error("the task did not create " + output.path(), /*is_retryable=*/false);
    }
    return stored_;
  }

  [[nodiscard]] hive::transfer_options transfer() const {
    const auto say = [this](const hive::error& why) {
      task_.progress(0, "waiting for the file store: " + why.message);
    };
    return {.on_wait = say, .stop = task_.cancel_token(), .waits_forever = true};
  }

  template <class Result>
  void require(const Result& outcome) const {
    if (outcome) return;
    if (task_.is_canceled()) throw stopped{};
    throw hive::task_error(to_string(outcome.failure()), /*is_retryable=*/false);
  }

  hive::task_context& task_;
  const json payload_;
  const fs::path folder_;
  const fs::path work_;
  const hive::file_client files_;
  std::vector<hive::v1::NamedFile> stored_;
};

}  // namespace

int main(int argument_count, char** arguments) {
  if (argument_count == 2 && std::string_view{arguments[1]} == "describe") {
    const json features = {"certificates", "client", "cluster", "drain",    "failure_results", "file_values",
                           "files",        "logs",   "nohup",   "progress", "resources",       "retry_hints"};
    std::cout << json{{"task_type", task_type}, {"features", features}} << "\n";
    return 0;
  }
  if (argument_count != 3) {
    std::cerr << "usage: hive_conformance_driver describe|run [SETTINGS]\n";
    return 2;
  }
  const json settings = json::parse(arguments[2]);
  hive::worker_options options;
  options.name = "cpp-" + std::to_string(::getpid());
  options.slots = settings.value("slots", 1U);
  options.supports_files = true;
  const json pools = settings.value("resources", json::object());
  for (const auto& pool : pools.items()) options.resources.emplace_back(pool.key(), pool.value());

  hive::worker worker{options};
  worker.on(task_type, [](hive::task_context& task) { return attempt{task}.run(); });
  const auto ended = worker.run();
  if (!ended) std::cerr << to_string(ended.failure()) << "\n";
  return ended ? 0 : 1;
}
