#include "apps/executor/process_runner.hpp"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <optional>

#include "apps/executor/bounded_output.hpp"
#include "apps/executor/guardian/guardian_messages.hpp"
#include "apps/executor/process_start.hpp"
#include "apps/executor/run_folder.hpp"
#include "apps/executor/withheld_inputs.hpp"
#include "apps/executor/withheld_variables.hpp"
#include "base/file_io.hpp"
#include "base/utf8.hpp"
#include "base/wall_clock.hpp"

namespace hive::executor {
namespace {

using clock = std::chrono::steady_clock;

constexpr std::size_t read_bytes = 64 << 10;
constexpr int final_reads_max = 32;     // what may still wait in a pipe: 1 MiB, the largest a user may set, twice
constexpr int final_wait_ms_max = 200;  // for the last writers of a killed group to go

using environment = std::vector<std::pair<std::string, std::string>>;

void set_variable(environment& variables, const std::string& name, const std::string& value) {
  const auto same =
      std::find_if(variables.begin(), variables.end(), [&](const auto& entry) { return entry.first == name; });
  if (same == variables.end()) {
    variables.emplace_back(name, value);
  } else {
    same->second = value;
  }
}

void erase_variable(environment& variables, const std::string& name) {
  std::erase_if(variables, [&](const auto& entry) { return entry.first == name; });
}

/// When the run is stopped at the latest, by the wall clock of this machine; 0: never.
std::int64_t deadline_of(const process_payload& payload, const run_identity& identity) {
  if (payload.time_limit_ms == 0) return identity.deadline_unix_ms;
  const std::int64_t limit = wall_clock_ms() + payload.time_limit_ms;
  return identity.deadline_unix_ms == 0 ? limit : std::min(limit, identity.deadline_unix_ms);
}

environment make_environment(const process_payload& payload, const run_identity& identity, const run_folder& folder) {
  environment variables;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text{*entry};
    const std::size_t equals = text.find('=');
    if (equals != std::string_view::npos) variables.emplace_back(text.substr(0, equals), text.substr(equals + 1));
  }
  for (const auto& [name, value] : payload.env) set_variable(variables, name, value);
  set_variable(variables, "HIVE_TASK_ID", identity.task_id);
  set_variable(variables, "HIVE_ATTEMPT", identity.attempt);
  set_variable(variables, "HIVE_FENCING_TOKEN", identity.attempt);
  set_variable(variables, "HIVE_STEP", identity.step);
  set_variable(variables, "HIVE_RUN_DIR", folder.path());
  set_variable(variables, "HIVE_INPUTS_DIR", folder.inputs());
  set_variable(variables, "HIVE_INPUTS_INDEX", folder.index());
  set_variable(variables, "HIVE_TEMP_DIR", folder.scratch());
  const std::int64_t deadline = deadline_of(payload, identity);
  if (deadline > 0) {
    set_variable(variables, "HIVE_DEADLINE_UNIX_MS", std::to_string(deadline));
  } else {
    erase_variable(variables, "HIVE_DEADLINE_UNIX_MS");  // of a worker that is a task itself
  }
  const auto set_only_if = [&variables](bool is_there, const char* name, const std::string& value) {
    if (is_there) return set_variable(variables, name, value);
    erase_variable(variables, name);
  };
  const bool is_item = identity.item_count != 0;
  set_only_if(is_item, "HIVE_ITEM", identity.item);
  set_only_if(is_item, "HIVE_ITEM_INDEX", std::to_string(identity.item_index));
  set_only_if(is_item, "HIVE_ITEM_COUNT", std::to_string(identity.item_count));
  const bool is_scheduled = !identity.schedule.empty();
  set_only_if(is_scheduled, "HIVE_SCHEDULE", identity.schedule);
  set_only_if(is_scheduled, "HIVE_FIRE_TIME", identity.fire_time);
  set_only_if(!identity.trace_parent.empty(), "TRACEPARENT", identity.trace_parent);
  set_only_if(!identity.trace_state.empty(), "TRACESTATE", identity.trace_state);
  for (const std::string& name : identity.withheld_variables)
    set_variable(variables, name.c_str(), withheld_value(name));
  return variables;
}

start_request make_request(const process_payload& payload, const run_identity& identity, const run_folder& folder) {
  start_request request{payload.argv, make_environment(payload, identity, folder), payload.cwd, payload.stdin_text,
                        "HIVE_RUN_DIR=" + folder.path()};
  if (!payload.script.empty()) {
    request.argv = payload.interpreter.empty() ? interpreter_of(payload.script) : payload.interpreter;
    request.argv.push_back(folder.script());
  }
  return request;
}

/// One of the two output pipes.
struct output_reader {
  output_stream stream;
  unique_fd pipe;
  bounded_output kept;
};

/// The life of one process from its start until the guardian says that nothing of it is left.
class process_run {
 public:
  process_run(const process_payload& payload, const run_options& options, started_process process, unique_fd wakeup)
      : options_(options),
        wakeup_(std::move(wakeup)),
        outputs_{
            {{output_stream::standard_output, std::move(process.stdout_pipe), bounded_output{payload.output_bytes_max}},
             {output_stream::standard_error, std::move(process.stderr_pipe),
              bounded_output{std::min(payload.output_bytes_max, error_output_bytes_max)}}}},
        process_(std::move(process)) {
    if (payload.time_limit_ms > 0) limit_at_ = started_ + std::chrono::milliseconds{payload.time_limit_ms};
  }
  process_run(const process_run&) = delete;
  process_run& operator=(const process_run&) = delete;
  ~process_run() = default;

  /// The guardian's answer; nothing if it is gone. If on_output throws the stream is closed, which ends the process.
  std::optional<guardian_answer> run() {
    while (!wait_for_news()) {
    }
    read_the_rest();
    return answer_;
  }

  [[nodiscard]] int wakeup() const { return wakeup_.get(); }
  workplace::stream take_stream() { return std::move(process_.guardian); }

  [[nodiscard]] process_outcome outcome_of(const guardian_answer& answer) const {
    const int status = answer.value;
    process_outcome outcome;
    outcome.left_pid = answer.left_pid;
    outcome.has_killed_background = answer.has_killed_background != 0;
    outcome.peak_memory_bytes = answer.peak_memory_bytes;
    outcome.cpu_ms = answer.cpu_ms;
    outcome.ending = WIFSIGNALED(status) ? process_ending::killed_by_signal : process_ending::exited;
    if (WIFEXITED(status)) outcome.exit_code = WEXITSTATUS(status);
    if (WIFSIGNALED(status)) outcome.signal = WTERMSIG(status);
    if (stop_cause_) outcome.ending = *stop_cause_;
    outcome.stdout_text = outputs_[0].kept.text();
    outcome.stderr_text = outputs_[1].kept.text();
    outcome.stdout_bytes = outputs_[0].kept.bytes_total();
    outcome.stderr_bytes = outputs_[1].kept.bytes_total();
    outcome.is_stdout_truncated = outputs_[0].kept.is_truncated();
    outcome.is_stderr_truncated = outputs_[1].kept.is_truncated();
    outcome.duration_ms = std::chrono::duration_cast<std::chrono::milliseconds>(clock::now() - started_).count();
    return outcome;
  }

 private:
  /// Waits for output, the end, a cancel or a deadline. True: the run is over.
  bool wait_for_news() {
    std::array<pollfd, 4> watched = {{{process_.guardian.socket.get(), POLLIN, 0},
                                      {is_stopping() ? -1 : wakeup_.get(), POLLIN, 0},
                                      {outputs_[0].pipe.get(), POLLIN, 0},
                                      {outputs_[1].pipe.get(), POLLIN, 0}}};
    ::poll(watched.data(), watched.size(), milliseconds_to_deadline());
    for (std::size_t i = 0; i < outputs_.size(); ++i) {
      if (watched[i + 2].revents != 0) read_once(outputs_[i]);
    }
    if (watched[1].revents != 0) begin_stop(process_ending::canceled);
    if (watched[0].revents != 0 && take_answer()) return true;
    check_deadlines();
    return false;
  }

  bool take_answer() {
    guardian_answer answer;
    const ssize_t count = ::recv(process_.guardian.socket.get(), &answer, sizeof answer, MSG_WAITALL);
    if (count < 0 && errno == EINTR) return false;
    if (count != sizeof answer) return true;
    if (answer.kind == answer_kind::waiting) {
      report_wait(answer.value);
      return false;
    }
    answer_ = answer;
    return true;
  }

  void report_wait(int pid) const {
    const std::string name = read_whole_file("/proc/" + std::to_string(pid) + "/comm");
    if (options_.on_wait && !name.empty())
      options_.on_wait(std::to_string(pid) + " (" + as_utf8(name.substr(0, name.find('\n'))) + ")");
  }

  [[nodiscard]] bool is_stopping() const { return stop_cause_.has_value(); }

  void begin_stop(process_ending cause) {
    if (is_stopping()) return;
    stop_cause_ = cause;
    kill_at_ = clock::now() + options_.kill_grace;
    limit_at_.reset();
    send_signal(process_, SIGTERM);
    send_signal(process_, SIGCONT);  // a stopped process would not see it
  }

  void check_deadlines() {
    const auto now = clock::now();
    if (limit_at_ && now >= *limit_at_) begin_stop(process_ending::time_limit);
    if (!kill_at_ || now < *kill_at_) return;
    kill_at_.reset();
    send_signal(process_, SIGKILL);
  }

  [[nodiscard]] int milliseconds_to_deadline() const {
    const auto& next = kill_at_ ? kill_at_ : limit_at_;
    if (!next) return -1;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(*next - clock::now()).count();
    return static_cast<int>(std::clamp<std::int64_t>(left, 0, 3'600'000));
  }

  /// False when there is nothing to read now; closes the pipe at its end.
  bool read_once(output_reader& output) {
    if (!output.pipe.is_open()) return false;
    const ssize_t count = ::read(output.pipe.get(), buffer_.data(), buffer_.size());
    if (count > 0) {
      const std::string_view data{buffer_.data(), static_cast<std::size_t>(count)};
      output.kept.append(data);
      stream(output.stream, data);
      return true;
    }
    const bool is_over = count == 0 || (errno != EAGAIN && errno != EINTR);
    if (is_over) output.pipe.reset();
    return false;
  }

  void stream(output_stream from, std::string_view data) {
    if (!options_.on_output || streamed_bytes_ >= options_.streamed_bytes_max) return;
    const auto left = options_.streamed_bytes_max - streamed_bytes_;
    options_.on_output(from, data.substr(0, left));
    streamed_bytes_ += data.size();
    if (streamed_bytes_ >= options_.streamed_bytes_max) {
      options_.on_output(output_stream::standard_error,
                         "\n[hive: log limit reached; further output is not streamed]\n");
    }
  }

  void read_the_rest() {
    const auto give_up_at = clock::now() + std::chrono::milliseconds{final_wait_ms_max};
    for (output_reader& output : outputs_) {
      for (int i = 0; i < final_reads_max && output.pipe.is_open(); ++i) {
        if (read_once(output) || !output.pipe.is_open()) continue;
        const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(give_up_at - clock::now()).count();
        pollfd waiting{output.pipe.get(), POLLIN, 0};
        // A process that left the group may hold the pipe for ever: it is not waited for.
        if (left <= 0 || ::poll(&waiting, 1, static_cast<int>(left)) <= 0) break;
      }
      output.pipe.reset();
    }
  }

  const run_options& options_;
  unique_fd wakeup_;
  std::array<output_reader, 2> outputs_;
  started_process process_;
  std::optional<guardian_answer> answer_;
  std::array<char, read_bytes> buffer_{};
  clock::time_point started_ = clock::now();
  std::optional<clock::time_point> limit_at_;
  std::optional<clock::time_point> kill_at_;
  std::optional<process_ending> stop_cause_;
  std::uint64_t streamed_bytes_ = 0;
};

}  // namespace

result<process_outcome> run_process(workplace& place, const process_payload& payload, const run_identity& identity,
                                    const std::vector<step_input>& inputs, const run_options& options) {
  auto folder = place.make_run_folder(inputs, payload.script);
  if (!folder) return folder.failure();
  unique_fd wakeup{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  if (!wakeup.is_open())
    return error{errc::unavailable, std::string{"cannot create an eventfd: "} + std::strerror(errno), {}};
  start_request request = make_request(payload, identity, *folder);
  request.share = options.share;
  request.awaits_background = options.awaits_background;
  request.awaits_daemons = options.awaits_daemons;
  withheld_inputs withheld{*folder, inputs};
  auto process = start_process(place, request);
  if (!process) return process.failure();

  process_run run{payload, options, std::move(*process), std::move(wakeup)};
  const auto answer = [&] {
    const std::stop_callback on_cancel{options.cancel, [fd = run.wakeup()] {
                                         const std::uint64_t one = 1;
                                         [[maybe_unused]] const ssize_t written = ::write(fd, &one, sizeof one);
                                       }};
    return run.run();
  }();
  workplace::stream stream = run.take_stream();
  if (!answer) {
    place.on_guardian_lost(stream.generation);
    return error{errc::internal, "the worker's guardian process was killed", {}};
  }
  place.put_back(std::move(stream));
  process_outcome outcome = run.outcome_of(*answer);
  outcome.input_error = withheld.find_opened();                   // before the folder is tidied, which opens them too
  if (answer->left_pid == 0) place.put_back(std::move(*folder));  // else somebody may still be at home there
  if (answer->kind == answer_kind::refused) return start_failure(request, answer->value);
  return outcome;
}

}  // namespace hive::executor
