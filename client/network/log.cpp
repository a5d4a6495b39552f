#include "client/log.hpp"

#include <algorithm>
#include <mutex>
#include <utility>

#include <spdlog/sinks/base_sink.h>

#include "client/network/forks.hpp"
#include "config/json_text.hpp"
#include "config/log_redirection.hpp"

namespace hive {
namespace {

static_assert(static_cast<int>(log_level::trace) == spdlog::level::trace &&
              static_cast<int>(log_level::error) == spdlog::level::err);

class callback_sink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit callback_sink(log_callback callback) : callback_(std::move(callback)) {}

 private:
  void sink_it_(const spdlog::details::log_msg& line) override {
    try {
      callback_(static_cast<log_level>(std::min(line.level, spdlog::level::err)),
                config::escape_control_characters({line.payload.data(), line.payload.size()}));
    } catch (...) {  // NOLINT(bugprone-empty-catch): it would end a thread of the library, and cannot be logged
    }
  }
  void flush_() override {}

  log_callback callback_;
};

}  // namespace

void set_log_callback(log_callback callback, log_level lowest) {
  if (is_forked_child()) return;
  config::redirect_logging(callback ? std::make_shared<callback_sink>(std::move(callback)) : nullptr,
                           static_cast<spdlog::level::level_enum>(lowest));
}

}  // namespace hive
