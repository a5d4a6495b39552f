#include "apps/hivectl/files/file_arguments.hpp"

#include <iostream>

#include "apps/hivectl/output/progress.hpp"
#include "apps/hivectl/output/transfer_line.hpp"
#include "base/file_tree.hpp"
#include "base/nearest_name.hpp"
#include "core/plan_validation/no_cache_check.hpp"

namespace hive::hivectl {

transfer_options shown_transfer() {
  const auto line = std::make_shared<transfer_line>();
  transfer_options options;
  options.on_progress = [line](std::uint64_t done, std::uint64_t total) { line->draw(done, total); };
  options.on_wait = [line, has_waited = std::make_shared<bool>()](const error& why) {
    if (std::exchange(*has_waited, true)) return;
    line->show({});
    std::cerr << "retrying: " << why.message << "\n";
  };
  return options;
}

result<v1::Task> find_task(client& connection, const std::string& text) {
  const std::size_t slash = text.find('/');
  auto id = parse_task_id(text.substr(0, slash), "TASK");
  if (!id) return id.failure();
  if (slash != std::string::npos) {
    const auto step = connection.explain_step(*id, text.substr(slash + 1));
    if (!step) return step.failure();
    id = task_id{step->task_id()};
  }
  return connection.get_task(*id, {/*with_payload=*/false, /*with_result=*/true});
}

result<std::string> find_tree(client& connection, const std::string& text) {
  if (is_sha256_hex(text)) return text;
  if (const auto named = trees_named_in(text); named.size() == 1) return named.front();
  const std::size_t slash = text.rfind('/');
  if (slash == std::string::npos)
    return error{errc::invalid_argument, "a file is a hash, TASK/OUTPUT or PLAN/STEP/OUTPUT, got '" + text + "'",
                 "FILE"};
  const auto task = find_task(connection, text.substr(0, slash));
  if (!task) return task.failure();
  print_cache_warnings(task->status().cache_warnings());
  const std::string name = text.substr(slash + 1);
  std::vector<std::string> names;
  for (const v1::NamedFile& one : task->result().files()) {
    if (one.name() == name && one.has_file()) return one.file().tree();
    if (one.name() == name && !one.gather_error().empty())
      return error{errc::not_found, "the items' outputs '" + name + "' were not gathered: " + one.gather_error(),
                   "FILE"};
    names.push_back(one.name());
  }
  return error{errc::not_found,
               text.substr(0, slash) + " is " + name_of(task->status().state()) + " and has no output '" + name + "'" +
                   did_you_mean(name, names),
               "FILE"};
}

void add_no_cache_option(CLI::App& command, std::vector<std::string>& steps) {
  command.add_flag("--no-cache{*}", steps,
                   "Run all steps although the cache has their results, and replace those; --no-cache=STEP does so for "
                   "one step, and is repeatable");
}

result<void> set_no_cache(const std::vector<std::string>& steps, packed_plan& plan) {
  const auto step_at = [&plan](std::size_t i) { return plan.step(i); };
  if (auto checked = core::check_no_cache(steps, plan.size(), step_at, "--no-cache"); !checked) return checked;
  for (const std::string& name : steps) plan.head().add_no_cache(name);
  return {};
}

}  // namespace hive::hivectl
