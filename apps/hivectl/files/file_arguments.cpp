#include "apps/hivectl/files/file_arguments.hpp"

#include <algorithm>
#include <iostream>
#include <set>

#include "apps/hivectl/output/transfer_line.hpp"
#include "base/file_tree.hpp"
#include "base/nearest_name.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/no_cache_check.hpp"
#include "core/plan_validation/plan_parameters.hpp"

namespace hive::hivectl {
namespace {

std::set<std::string> parameters_used_as_files(const packed_plan& plan) {
  std::set<std::string> names;
  const auto note = [&names](const std::string& text) {
    const auto parsed = expr::text_template::parse(text);
    if (!parsed || parsed->only_expression() == nullptr) return;
    for (const auto& reference : parsed->references()) {
      if (reference.size() == 2 && reference.front() == "params") names.insert(reference.back());
    }
  };
  for (std::size_t i = 0; i < plan.size(); ++i) {
    const v1::PlanStepSpec step = plan.step(i);
    for (const v1::FileInput& input : step.task().input_files()) note(input.source());
    const std::string& items = step.task().fan_out().items();
    if (!step.task().input_files().empty() && items.starts_with('"')) note(items.substr(1, items.size() - 2));
  }
  return names;
}

}  // namespace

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
  const std::string name = text.substr(slash + 1);
  std::vector<std::string> names;
  for (const v1::NamedFile& one : task->result().files()) {
    if (one.name() == name && one.has_file()) return one.file().tree();
    names.push_back(one.name());
  }
  return error{errc::not_found,
               text.substr(0, slash) + " is " + name_of(task->status().state()) + " and has no output '" + name + "'" +
                   did_you_mean(name, names),
               "FILE"};
}

file_uploader uploader_of(const client& connection, bool is_dry_run) {
  if (is_dry_run) return file_client::reference_of;
  return [files = file_client{connection}](const std::string& path) { return files.put(path, shown_transfer()); };
}

file_uploader uploader_of(session& context, bool is_dry_run) {
  if (is_dry_run) return file_client::reference_of;
  return [&context](const std::string& path) -> result<v1::FileRef> {
    const auto connection = context.connection();
    if (!connection) return error{errc::invalid_argument, "cannot upload " + path + " with these settings", "--param"};
    return uploader_of(*connection, /*is_dry_run=*/false)(path);
  };
}

result<void> upload_file_parameters(const file_uploader& upload, std::vector<std::string>& given, packed_plan& plan) {
  std::optional<std::set<std::string>> used;
  for (v1::PlanParameter& parameter : *plan.head().mutable_parameters()) {
    const std::string start = parameter.name() + "=@";
    const auto text = std::find_if(given.begin(), given.end(), [&](const auto& one) { return one.starts_with(start); });
    if (text == given.end()) continue;
    if (core::type_of(parameter) == v1::PlanParameter::TYPE_UNSPECIFIED) {
      if (!used) used = parameters_used_as_files(plan);
      if (used->contains(parameter.name())) parameter.set_type(v1::PlanParameter::TYPE_OBJECT);
    }
    if (core::type_of(parameter) != v1::PlanParameter::TYPE_OBJECT) continue;
    const auto file = upload(text->substr(start.size()));
    if (!file) return file.failure();
    *text = parameter.name() + "=" + to_json_reference(*file);
  }
  return {};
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
