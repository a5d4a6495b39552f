#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hive/v1/task.pb.h"
#include "tests/core/model/model_journal.hpp"

/// What task_model knows of the messages between a function and its clients.
namespace hive::test {

/// The unique keys that generated commands use.
inline constexpr std::array generated_unique_keys{"chat", "account"};

/// The first request, or signal with a start, that had an idempotency key.
struct model_sender {
  std::string name;
  std::string value;
  bool is_request = false;
  std::uint64_t task = 0;  // where the signal is now
  std::uint32_t generation = 0;
  v1::RequestReply reply;  // without an outcome until the function has answered
};

/// A try of a step that has emitted.
struct model_try {
  enum class ending : std::uint8_t { none, completed, discarded };

  model_entry_key step;
  std::uint32_t attempt = 0;
  std::uint32_t number = 0;
  std::uint32_t generation = 0;
  std::uint32_t values = 0;
  ending end = ending::none;
};

struct model_emitted {
  std::size_t try_index = 0;  // into `tries`
  std::uint32_t index = 0;
  std::string value;
};

/// Outlasts restarts. The model never trims a stream.
struct model_messages {
  std::optional<v1::TaskSpec> start;  // the newest
  bool is_started_by_signal = false;
  bool is_rerun = false;
  bool has_been_rerun = false;  // while it kept its first signals
  bool has_taken_signal = false;
  std::uint64_t successor = 0;
  bool has_published = false;
  std::map<std::string, std::string> published;
  std::uint64_t published_changes = 0;
  std::vector<model_try> tries;
  std::vector<model_emitted> emitted;

  /// Whether reads by key find the task after its end.
  [[nodiscard]] bool has_readers() const { return start || has_published || !tries.empty(); }
  [[nodiscard]] bool has_entity_state() const {
    const auto state = published.find("state");
    return state != published.end() && state->second.starts_with('[');
  }
};

}  // namespace hive::test
