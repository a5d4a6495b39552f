// `task logs`: the output of a task, or that of all steps and items of a plan or an array.
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <map>
#include <thread>

#include "apps/hivectl/arguments/id_arguments.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/tasks/task_actions.hpp"

namespace hive::hivectl {
namespace {

constexpr std::chrono::milliseconds log_poll_interval{200};

/// One of the two streams, to stdout or stderr.
class log_stream {
 public:
  log_stream(std::ostream& to, int descriptor, bool is_raw)
      : to_(to), is_filtered_(!is_raw && ::isatty(descriptor) == 1) {}

  /// Starts every line with `prefix`. A line that another task has left open is ended first.
  void write(task_id writer, const std::string& prefix, const std::string& bytes) {
    if (writer != writer_) finish();
    writer_ = writer;
    const std::string text = is_filtered_ ? text_.feed(bytes) : bytes;
    if (prefix.empty()) return put(text);
    std::string lines;
    for (const char byte : text) {
      if (!is_line_open_) lines += prefix;
      lines += byte;
      is_line_open_ = byte != '\n';
    }
    put(lines);
  }
  void finish() {
    put(text_.finish());
    text_ = {};
    if (std::exchange(is_line_open_, false)) put("\n");
  }

 private:
  void put(const std::string& bytes) {
    to_.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    to_.flush();
  }

  std::ostream& to_;
  bool is_filtered_;
  terminal_text text_;
  task_id writer_;
  bool is_line_open_ = false;  // of a prefixed line
};

/// "[build] ", "[test[3]] " or, for an item of an array outside a plan, "[3] ".
std::string prefix_of(const v1::Task& part) {
  if (part.step_name().empty() && !part.item_name().empty()) return "[" + one_line(part.item_name()) + "] ";
  return "[" + (part.step_name().empty() ? std::to_string(part.item_index()) : one_line(part.step_name())) + "] ";
}

/// Prints logs, and remembers how far it has come in each.
class log_printer {
 public:
  log_printer(client& connection, const task_logs_options& options)
      : connection_(connection),
        options_(options),
        standard_output_{std::cout, STDOUT_FILENO, options.is_raw},
        standard_error_{std::cerr, STDERR_FILENO, options.is_raw} {}

  /// Prints what is new of the task and of its parts.
  result<void> print_new(const v1::Task& task, const std::string& prefix) {
    is_truncated_ = is_truncated_ || task.status().log_truncated();
    if (auto printed = print_own(task, prefix); !printed) return printed;
    if (!task.status().is_plan_parent() && !task.has_items()) return {};
    v1::ListTasksRequest parts;
    parts.set_limit(1'000);
    if (task.has_items()) {
      parts.set_array_id(task.id());
    } else {
      parts.set_plan_id(task.id());
    }
    do {
      const auto page = connection_.list_tasks(parts);
      if (!page) return page.failure();
      for (const v1::Task& part : page->tasks()) {
        if (auto printed = print_new(part, prefix_of(part)); !printed) return printed;
      }
      parts.set_page_token(page->next_page_token());
    } while (!parts.page_token().empty() && std::cout);
    return {};
  }

  void finish() {
    standard_output_.finish();
    standard_error_.finish();
    if (is_truncated_) std::cerr << "[log truncated: the task wrote more than tasks.log_bytes_max]\n";
  }

 private:
  result<void> print_own(const v1::Task& task, const std::string& prefix) {
    if (task.status().log_bytes() == 0) return {};
    const task_id id{task.id()};
    std::uint64_t& offset = offsets_[id];
    while (offset < task.status().log_bytes() && std::cout) {
      const auto page = connection_.get_task_logs(id, offset);
      if (!page) return page.failure();
      std::uint64_t end = offset;
      for (const v1::TaskLogChunk& chunk : page->chunks()) {
        if (chunk.offset() > end)
          standard_error_.write(id, prefix, "[" + std::to_string(chunk.offset() - end) + " bytes dropped]\n");
        end = chunk.offset() + chunk.data().size();
        const bool is_stderr = chunk.stream() == v1::TaskLogChunk::STREAM_STDERR;
        if (is_stderr ? options_.is_stdout_only : options_.is_stderr_only) continue;
        (is_stderr ? standard_error_ : standard_output_).write(id, prefix, chunk.data());
      }
      if (page->next_offset() <= offset) break;  // a node that lags behind the one before
      offset = page->next_offset();
    }
    return {};
  }

  client& connection_;
  const task_logs_options& options_;
  log_stream standard_output_;
  log_stream standard_error_;
  std::map<task_id, std::uint64_t> offsets_;
  bool is_truncated_ = false;
};

}  // namespace

int print_logs(session& context, const task_logs_options& options) {
  const auto id = read_task_id(options.id);
  if (!id) return fail(context, id.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  log_printer printer{*connection, options};
  for (;;) {
    const auto began = std::chrono::steady_clock::now();
    const auto task = connection->get_task(*id, {false, false});
    if (!task) return fail(context, task.failure());
    if (const auto printed = printer.print_new(*task, {}); !printed) return fail(context, printed.failure());
    if (!std::cout) return 0;  // nobody can read it; main says why
    if (is_final(task->status().state()) || !options.is_following) break;
    // Listing a large array takes long: the node gets as much time for other work.
    const std::chrono::nanoseconds took = std::chrono::steady_clock::now() - began;
    std::this_thread::sleep_for(std::max<std::chrono::nanoseconds>(log_poll_interval, took));
  }
  printer.finish();
  return 0;
}

}  // namespace hive::hivectl
