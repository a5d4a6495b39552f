#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "hive/v1/api.pb.h"

namespace hive::durable {

/// What a replayer needs of its attempt and its worker. Thread-safe.
class attempt_link {
 public:
  attempt_link() = default;
  virtual ~attempt_link() = default;
  attempt_link(const attempt_link&) = delete;
  attempt_link& operator=(const attempt_link&) = delete;

  [[nodiscard]] virtual const v1::TaskAssignment& assignment() const = 0;

  // These four block.
  /// Sends records in order and returns their answers, with advice for each refusal. Once the attempt is over, the
  /// rest get stop_attempt.
  virtual std::vector<v1::TaskResultItem> ask(std::vector<v1::TaskReport> reports) = 0;
  virtual result<v1::GetJournalResponse> read(const v1::GetJournalRequest& request) = 0;
  virtual void log(std::string_view text) = 0;
  /// Ends the attempt without its handler, which cannot be unwound. Blocks the handler's thread for ever.
  virtual void retire_thread() = 0;

  [[nodiscard]] virtual bool is_draining() const = 0;
  /// Whether the worker has no free slot.
  [[nodiscard]] virtual bool is_full() const = 0;
  /// Whether the attempt has to stop, without undoing anything. stop_token() follows.
  [[nodiscard]] virtual bool is_over() const = 0;
  [[nodiscard]] virtual std::stop_token stop_token() const = 0;
  /// The journal's last number when the node said that a cancel is pending.
  [[nodiscard]] virtual std::optional<std::uint32_t> cancel_pending_at() const = 0;
};

}  // namespace hive::durable
