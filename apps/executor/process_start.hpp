#pragma once

#include <string>
#include <utility>
#include <vector>

#include "apps/executor/process_share.hpp"
#include "apps/executor/workplace.hpp"
#include "base/result.hpp"

namespace hive::executor {

/// What is to be started.
struct start_request {
  std::vector<std::string> argv;
  std::vector<std::pair<std::string, std::string>> env;  // complete; the worker's own is not added
  std::string cwd;                                       // empty: the worker's
  std::string stdin_text;
  std::string token;  // a variable of `env` ("NAME=value") that no other run has
  process_share share = {};
  bool awaits_background = false;  // see run_options
  bool awaits_daemons = false;
};

/// A run in the hands of the guardian, which answers over the stream when it could not be started and when it is over.
struct started_process {
  workplace::stream guardian;
  unique_fd stdout_pipe;  // does not block
  unique_fd stderr_pipe;  // does not block
};

/// Has the guardian start a process. not_found if there is no such program in the PATH of `env`; unavailable if the
/// system is out of files or memory. Thread-safe.
result<started_process> start_process(workplace& place, const start_request& request);

/// Sends a signal to the run's process group, if it is not over.
void send_signal(const started_process& process, int number);

/// Why the guardian could not start it: not_found, or unavailable where the system is out of something.
error start_failure(const start_request& request, int code);

/// The program and arguments that run a script: those that its first line names ("#!/usr/bin/env python3"), as the
/// kernel reads it, else /bin/sh.
std::vector<std::string> interpreter_of(const std::string& script);

}  // namespace hive::executor
