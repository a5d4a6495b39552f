#include <algorithm>
#include <iostream>

#include "apps/executor/process_outcome.hpp"
#include "apps/hivectl/files/file_arguments.hpp"
#include "apps/hivectl/files/file_commands.hpp"
#include "apps/hivectl/output/progress.hpp"

namespace hive::hivectl {
namespace {

constexpr std::uint32_t items_a_request = 100;

struct outputs_options {
  std::string task;
  std::string file;
};

result<void> print_output(client& connection, const v1::Task& task, const std::string& file) {
  if (file.empty()) {
    const auto output = executor::make_input({}, task.result().payload(), task.result().content_type());
    std::cout << output.bytes << (output.bytes.empty() || output.bytes.ends_with('\n') ? "" : "\n");
    if (output.is_truncated) std::cerr << "warning: the output of " << to_string(task_id{task.id()}) << " was cut\n";
    return {};
  }
  for (const v1::NamedFile& one : task.result().files()) {
    if (one.name() == file)
      return file_client{connection}.read(one.file().tree(), [](std::string_view bytes) { std::cout << bytes; });
  }
  return {};
}

result<int> print_outputs(client& connection, const outputs_options& told) {
  const auto array = find_task(connection, told.task);
  if (!array) return array.failure();
  const auto has_file = [&](const auto& all) {
    return std::any_of(all.begin(), all.end(), [&](const auto& one) { return one.name() == told.file; });
  };
  // The outputs of a sub-plan are declared in the sub-plan, so only the result names them.
  if (!told.file.empty() && !has_file(array->spec().outputs()) && !has_file(array->result().files()))
    return error{errc::invalid_argument, told.task + " declares no output '" + told.file + "'", "--file"};
  print_cache_warnings(array->status().cache_warnings());
  const bool is_array = array->status().is_array();
  const std::uint64_t first = is_array ? array->status().array_id() : array->id();
  const std::uint32_t count = is_array ? array->items().total() : 1;
  std::uint32_t left_out = 0;
  for (std::uint32_t begin = 0; begin < count; begin += items_a_request) {
    std::vector<task_id> ids;
    for (std::uint32_t i = begin; i < std::min(count, begin + items_a_request); ++i) ids.push_back(task_id{first + i});
    const auto items = connection.get_tasks(std::move(ids), {/*with_payload=*/false, /*with_result=*/true});
    if (!items) return items.failure();
    for (const result<v1::Task>& item : *items) {
      if (!item && item.failure().code != errc::not_found) return item.failure();
      if (!item || item->status().state() != v1::TASK_STATE_COMPLETED) {
        ++left_out;
      } else if (const auto printed = print_output(connection, *item, told.file); !printed) {
        return printed.failure();
      }
    }
  }
  if (left_out != 0) std::cerr << "left out, because they have not completed: " << left_out << " of " << count << "\n";
  return left_out == 0 && array->status().state() == v1::TASK_STATE_COMPLETED ? 0 : exit_not_completed;
}

}  // namespace

void add_outputs_command(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("outputs", "Print the outputs of an array's completed items, in item order.");
  const auto told = std::make_shared<outputs_options>();
  command->add_option("task", told->task, "The array, as TASK or PLAN/STEP")->required();
  command->add_option("--file", told->file, "Print this output file of each item instead of its standard output");
  command->footer("The exit status is 3 if an item has not completed.");
  on_connected(*command, context, [told](client& node) { return print_outputs(node, *told); });
}

}  // namespace hive::hivectl
