#pragma once

#include <string>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// How long to keep a task, a plan or the tasks of a queue, as it was typed.
struct retention_options {
  std::string completed;
  std::string failed;
  std::string canceled;
};

/// Adds --keep-completed, --keep-failed and --keep-canceled. None of them can be combined with `excluded`.
void add_retention_options(CLI::App& command, retention_options& options, CLI::Option* excluded = nullptr);

/// `times` with the given options applied. "none" removes a time. invalid_argument names the option.
result<v1::Retention> change_retention(const retention_options& options, v1::Retention times);

/// The same for a task's spec or a queue. It leaves no empty retention.
template <class Settings>
result<void> set_retention(const retention_options& options, Settings& settings) {
  const auto times = change_retention(options, settings.retention());
  if (!times) return times.failure();
  settings.clear_retention();
  if (times->ByteSizeLong() != 0) *settings.mutable_retention() = *times;
  return {};
}

/// Such as "completed 1h, failed 30d".
std::string retention_text(const v1::Retention& times);

}  // namespace hive::hivectl
