#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "hive/v1/token.pb.h"

namespace hive::gateway {

/// What the node's own tables say about tokens. Any thread; none of them may block for long.
struct token_lookups {
  /// The API token whose secret has this hash. permission_denied: there is none, any more.
  std::function<result<v1::Token>(std::string_view secret_hash)> api_token;
  /// The key that signs task tokens. permission_denied: this node has none yet.
  std::function<result<std::string>()> signing_key;
  /// When the task was created. Nothing if it was purged, or this node does not have it yet.
  std::function<result<std::optional<std::int64_t>>(task_id task)> task_created_unix_ms;
  /// How long a change that the leader has confirmed usually takes to reach the tables. Zero on the leader.
  std::function<std::chrono::milliseconds()> lag = [] { return std::chrono::milliseconds{0}; };
  /// Why the tables may lack tokens for longer than that, as on a member that has lost its data.
  std::function<std::optional<std::string>()> doubt = [] { return std::nullopt; };
};

/// The task that a task token is for. permission_denied if the token is not valid, any more; other failures if that
/// cannot be told now. No message quotes the token.
result<task_id> verify_task_token(const token_lookups& tables, std::string_view token);

}  // namespace hive::gateway
