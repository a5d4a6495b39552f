#include "apps/executor/process_outcome.hpp"

#include <algorithm>
#include <csignal>
#include <utility>

#include <nlohmann/json.hpp>

#include "base/base64.hpp"
#include "base/utf8.hpp"

namespace hive::executor {
namespace {

using ordered_json = nlohmann::ordered_json;

constexpr std::size_t last_line_bytes_max = 500;

/// As text if that is valid and not longer than base64 would be, which keeps a result within its cap.
void put_output(ordered_json& root, const std::string& key, const std::string& text) {
  bool is_text = true;
  try {
    is_text = ordered_json(text).dump().size() <= text.size() / 3 * 4 + 1024;
  } catch (const ordered_json::exception&) {
    is_text = false;
  }
  if (is_text) {
    root[key] = text;
  } else {
    root[key + "_base64"] = to_base64(text);
  }
}

std::string last_line(const std::string& text) {
  const std::size_t end = text.find_last_not_of(" \t\r\n");
  if (end == std::string::npos) return {};
  const std::size_t begin = text.rfind('\n', end);
  std::string line =
      text.substr(begin == std::string::npos ? 0 : begin + 1, end - (begin == std::string::npos ? 0 : begin + 1) + 1);
  // Reason texts are protobuf strings: they must be UTF-8.
  line = as_utf8(std::move(line));
  return std::string{cut_utf8(line, last_line_bytes_max)};
}

}  // namespace

std::string to_json(const process_outcome& outcome) {
  ordered_json root;
  root["exit_code"] = outcome.exit_code >= 0 ? ordered_json(outcome.exit_code) : ordered_json(nullptr);
  root["signal"] = outcome.signal > 0 ? ordered_json(outcome.signal) : ordered_json(nullptr);
  put_output(root, "stdout", outcome.stdout_text);
  put_output(root, "stderr", outcome.stderr_text);
  root["truncated"] = outcome.is_stdout_truncated || outcome.is_stderr_truncated;
  root["stdout_truncated"] = outcome.is_stdout_truncated;
  root["stdout_bytes"] = outcome.stdout_bytes;
  root["stderr_bytes"] = outcome.stderr_bytes;
  root["duration_ms"] = outcome.duration_ms;
  return root.dump();
}

bool is_success(const process_outcome& outcome) {
  return outcome.ending == process_ending::exited && outcome.exit_code == 0;
}

bool is_retryable(const process_outcome& outcome, const process_payload& payload) {
  if (outcome.ending != process_ending::exited) return outcome.ending != process_ending::canceled;
  const auto& codes = payload.retry_exit_codes;
  if (payload.has_retry_exit_codes) return std::find(codes.begin(), codes.end(), outcome.exit_code) != codes.end();
  constexpr int first_wrong_call = 64;
  constexpr int last_wrong_call = 78;
  constexpr int try_again = 75;
  constexpr int cannot_execute = 126;
  constexpr int not_found = 127;
  const bool is_wrong_call = outcome.exit_code >= first_wrong_call && outcome.exit_code <= last_wrong_call;
  if (is_wrong_call) return outcome.exit_code == try_again;
  return outcome.exit_code != cannot_execute && outcome.exit_code != not_found;
}

std::string describe_failure(const process_outcome& outcome, const process_payload& payload) {
  std::string text;
  switch (outcome.ending) {
    case process_ending::exited:
      text = "exit code " + std::to_string(outcome.exit_code);
      break;
    case process_ending::killed_by_signal: {
      const char* const name = ::sigabbrev_np(outcome.signal);
      text = "killed by signal " + std::to_string(outcome.signal) +
             (name == nullptr ? "" : std::string{" (SIG"} + name + ")");
      break;
    }
    case process_ending::time_limit:
      text = "stopped at its time limit of " + std::to_string(payload.time_limit_ms) + " ms";
      break;
    case process_ending::canceled:
      text = "canceled";
      break;
  }
  const std::string line = last_line(outcome.stderr_text);
  return line.empty() ? text : text + ": " + line;
}

step_input make_input(const std::string& step_name, const std::string& bytes, const std::string& content_type) {
  if (content_type != process_result_type) return {step_name, bytes, false};
  const nlohmann::json root = nlohmann::json::parse(bytes, nullptr, false);
  if (!root.is_object()) return {step_name, bytes, false};
  const bool is_truncated = root.value("stdout_truncated", false);
  const auto text = root.find("stdout");
  if (text != root.end() && text->is_string()) return {step_name, text->get<std::string>(), is_truncated};
  const auto encoded = root.find("stdout_base64");
  if (encoded == root.end() || !encoded->is_string()) return {step_name, bytes, false};
  auto letters = encoded->get<std::string>();
  std::erase_if(letters, [](char letter) { return letter == '\n' || letter == '\r'; });  // many encoders wrap lines
  const auto decoded = from_base64(letters);
  return decoded ? step_input{step_name, *decoded, is_truncated} : step_input{step_name, bytes, false};
}

}  // namespace hive::executor
