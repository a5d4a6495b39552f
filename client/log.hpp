#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

namespace hive {

/// The importance of one of the library's log lines.
enum class log_level : std::uint8_t { trace, debug, info, warn, error };

/// Receives one log line, without time or line break. `text` is valid until the callback returns.
using log_callback = std::function<void(log_level level, std::string_view text)>;

/// Sends the log lines of all apps, clients and workers of this process to `callback`, from the level `lowest` up. The
/// settings `client.log_*` then do not apply. An empty callback restores them; by default, warnings go to stderr.
///
///   hive::set_log_callback([](hive::log_level, std::string_view text) { my_log.write(text); });
///
/// The callback gets one line at a time, on any thread. It must return soon, and must not call the library. Its
/// exceptions are ignored. The library's threads outlive main(), so remove the callback before destroying what it uses.
///
/// Thread-safe. When this returns, the previous callback is not running, and is never called again. Does nothing in a
/// child that was forked after the first use of the library, which logs nothing.
void set_log_callback(log_callback callback, log_level lowest = log_level::warn);

}  // namespace hive
