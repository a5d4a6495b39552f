#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

namespace hive::executor {

/// Processes whose parent is this one, the dead that are not reaped among them.
std::vector<pid_t> own_children();
/// Those that this thread started, or adopted: all, in a program with one thread.
std::vector<pid_t> children_of_this_thread();

/// The environment that a process was started with, each variable ("NAME=value") between zero bytes. Empty for
/// processes of others.
std::string environment_of(pid_t pid);
bool has_variable(const std::string& environment, const std::string& variable);

/// Whether the process has left this session, and writes its standard output and error to /dev/null or hides them.
bool is_daemon(pid_t pid);

/// Kills all children of this process, and what they leave, until there are none or `patience_ms` is over; reaps them.
void end_children(int patience_ms);

/// Kills all processes of this user that have such a variable in their environment (a prefix), but for this one.
void end_processes_with(const std::string& variable_prefix);

}  // namespace hive::executor
