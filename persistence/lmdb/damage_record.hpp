#pragma once

#include <atomic>
#include <filesystem>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "base/errc.hpp"
#include "persistence/store.hpp"

namespace hive::persistence {

/// "row 000000000000002a of table task_payload". A long key is shortened.
std::string describe_row(std::string_view table, std::string_view key);

/// Remembers the first damage that any reader of a data file has found. Thread-safe.
class damage_record {
 public:
  /// Call it before the file is read.
  void configure(const std::filesystem::path& file, const store_options& options);

  /// Remembers the damage, and throws it as a core::table_error.
  [[noreturn]] void raise(const std::string& what);
  /// Its code is data_loss.
  [[nodiscard]] std::optional<error> first() const;

 private:
  std::filesystem::path file_;
  std::string advice_;
  errc thrown_code_ = errc::data_loss;
  std::once_flag once_;
  std::string message_;
  std::atomic<bool> has_message_ = false;
};

}  // namespace hive::persistence
