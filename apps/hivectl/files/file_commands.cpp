#include "apps/hivectl/files/file_commands.hpp"

#include <unistd.h>

#include <iostream>
#include <set>
#include <utility>

#include "apps/hivectl/files/file_arguments.hpp"
#include "apps/hivectl/files/local_files.hpp"
#include "base/file_tree.hpp"

namespace hive::hivectl {
namespace {

struct file_options {
  std::string subject;
  std::string destination;
  std::string part;
  bool follows_links = false;
};

result<int> put_file(const session& context, client& connection, const file_options& told) {
  local_files files{told.follows_links};
  const auto file = files.add(told.subject);
  if (!file) return file.failure();
  if (const auto sent = files.upload(connection); !sent) return sent.failure();
  return print_outcome(context, {{"$file", file->tree()}, {"bytes", file->bytes()}}, file->tree());
}

result<int> get_file(client& connection, const file_options& told) {
  const auto tree = find_tree(connection, told.subject);
  if (!tree) return tree.failure();
  const file_client files{connection};
  const auto print = [](std::string_view bytes) { std::cout << bytes; };
  const auto done = told.destination == "-" ? files.read(*tree, print, {}, told.part)
                                            : files.get(*tree, told.destination, shown_transfer(), told.part);
  return done ? result<int>{0} : done.failure();
}

table path_table(const v1::TreeListing& listing) {
  table rows{{"PATH", "KIND", "SIZE"}, {}};
  for (const v1::TreeEntry& entry : listing.entries()) {
    const bool is_file = entry.kind() == v1::TreeEntry::FILE;
    const std::string kind = is_file                               ? entry.is_executable() ? "executable" : "file"
                             : entry.kind() == v1::TreeEntry::LINK ? "link to " + entry.target()
                                                                   : "folder";
    rows.rows.push_back({entry.path().empty() ? "." : entry.path(), kind, is_file ? byte_count(entry.bytes()) : "-"});
  }
  return rows;
}

result<int> list_paths(const session& context, client& connection, const std::string& tree) {
  const file_client files{connection};
  if (!context.out.is_table()) {
    const auto listed = files.list(tree);
    return listed ? result<int>{print_data(context, *listed)} : listed.failure();
  }
  bool has_printed = false;
  const auto done = files.for_each_part(tree, [&](const std::string&, const v1::TreeListing& listing) {
    table rows = path_table(listing);
    rows.is_continued = std::exchange(has_printed, true);
    context.out.print(rows);
    return result<void>{};
  });
  return done ? result<int>{0} : done.failure();
}

void add_task_files(const v1::Task& task, nlohmann::ordered_json& to) {
  const auto add = [&](const char* role, const std::string& name, const v1::FileRef& file) {
    if (file.tree().empty()) return;
    to.push_back({{"task_id", to_string(task_id{task.id()})},
                  {"step_name", task.step_name()},
                  {"role", role},
                  {"name", name},
                  {"$file", file.tree()},
                  {"bytes", file.bytes()}});
  };
  for (const v1::FileRef& file : task.spec().files()) add("input", {}, file);
  for (const v1::FileInput& input : task.spec().input_files()) add("input", input.path(), input.file());
  for (const v1::NamedFile& one : task.result().files()) add("output", one.name(), one.file());
}

result<int> list_task_files(const session& context, client& connection, const v1::Task& task) {
  auto files = nlohmann::ordered_json::array();
  add_task_files(task, files);
  v1::ListTasksRequest steps;
  steps.set_plan_id(task.id());
  steps.set_with_result(true);
  for (bool has_more = task.status().is_plan_parent(); has_more; has_more = !steps.page_token().empty()) {
    const auto page = connection.list_tasks(steps);
    if (!page) return page.failure();
    for (const v1::Task& step : page->tasks()) add_task_files(step, files);
    steps.set_page_token(page->next_page_token());
  }
  if (!context.out.is_table()) return print_data(context, files);
  table rows{{"TASK", "STEP", "ROLE", "NAME", "SIZE", "FILE"}, {}};
  for (const auto& file : files) {
    const auto text = [&file](const char* name) {
      const auto value = file[name].get<std::string>();
      return value.empty() ? "-" : value;
    };
    rows.rows.push_back({text("task_id"), text("step_name"), text("role"), text("name"),
                         byte_count(file["bytes"].get<std::uint64_t>()), text("$file")});
  }
  context.out.print(rows);
  return 0;
}

result<int> list_files(const session& context, client& connection, const std::string& subject) {
  const auto task = find_task(connection, subject);
  if (task) return list_task_files(context, connection, *task);
  const auto tree = find_tree(connection, subject);
  if (tree) return list_paths(context, connection, *tree);
  const bool is_task_id = parse_task_id(subject).has_value();
  return is_task_id ? task.failure() : tree.failure();
}

/// Checks every page, with a count of the pieces on a terminal.
result<v1::CheckFilesResponse> check_store(client& connection, bool sizes_only) {
  const bool is_terminal = ::isatty(STDERR_FILENO) == 1;
  v1::CheckFilesResponse all;
  v1::CheckFilesRequest request;
  request.set_sizes_only(sizes_only);
  for (bool has_more = true; has_more; has_more = !request.after().empty()) {
    if (is_terminal) std::cerr << "pieces checked: " << all.pieces() << std::flush;
    const auto page = file_client{connection}.check(request);
    if (is_terminal) std::cerr << "\r\x1b[K" << std::flush;
    if (!page) return page.failure();
    all.set_pieces(all.pieces() + page->pieces());
    all.mutable_missing()->MergeFrom(page->missing());
    request.set_after(page->next_after());
  }
  return all;
}

result<int> check_files(const session& context, client& connection) {
  const auto checked = check_store(connection, /*sizes_only=*/false);
  if (!checked) return checked.failure();
  const v1::CheckFilesResponse& all = *checked;
  if (context.out.is_table()) {
    table rows{{"FILE", "PATH", "MADE BY"}, {}};
    for (const v1::MissingFile& one : all.missing()) {
      rows.rows.push_back(
          {one.tree(), one.path().empty() ? "." : one.path(), one.made_by().empty() ? "an upload" : one.made_by()});
    }
    std::sort(rows.rows.begin(), rows.rows.end());
    rows.rows.erase(std::unique(rows.rows.begin(), rows.rows.end()), rows.rows.end());
    if (!rows.rows.empty()) context.out.print(rows);
    context.out.print_line("pieces checked: " + std::to_string(all.pieces()) +
                           "; files missing or damaged: " + std::to_string(rows.rows.size()));
  } else {
    context.out.print(all);
  }
  return all.missing().empty() ? 0 : exit_status(errc::data_loss);
}

result<int> adopt_store(const session& context, client& connection) {
  const auto adopted = file_client{connection}.adopt_store();
  if (!adopted) return adopted.failure();
  if (context.out.is_table()) context.out.print_line("the file store now belongs to this cluster");
  const auto checked = check_store(connection, /*sizes_only=*/true);
  if (!checked) {
    return error{checked.failure().code,
                 "the store was adopted, but its missing files could not be counted: " + checked.failure().message,
                 {}};
  }
  std::set<std::pair<std::string, std::string>> missing;
  for (const v1::MissingFile& one : checked->missing()) missing.emplace(one.tree(), one.path());
  return print_outcome(context, {{"pieces", checked->pieces()}, {"files_missing", missing.size()}},
                       std::to_string(missing.size()) + (missing.size() == 1 ? " file is" : " files are") + " missing" +
                           (missing.empty() ? "" : "; for a list, run hivectl file check"));
}

}  // namespace

void add_file_commands(CLI::App& app, session& context) {
  auto* files = app.add_subcommand("file", "Upload, download and check the files that tasks pass on.");
  files->require_subcommand(1);
  const auto told = std::make_shared<file_options>();

  auto* put = files->add_subcommand("put", "Upload a file or folder and print its hash. Repeat it to resume.");
  put->add_option("path", told->subject, "File or folder")->required();
  add_follow_links_option(*put, told->follows_links);
  on_connected(*put, context, [&context, told](client& node) { return put_file(context, node, *told); });

  auto* get = files->add_subcommand("get", "Download a file or folder. Repeat it to resume.");
  get->add_option("file", told->subject, "A hash, TASK/OUTPUT or PLAN/STEP/OUTPUT")->required();
  get->add_option("destination", told->destination, "Path to create, or - to print the content of all its files")
      ->required();
  get->add_option("--path", told->part, "Download only this file or folder within it");
  on_connected(*get, context, [told](client& node) { return get_file(node, *told); });

  auto* list = files->add_subcommand("list", "List the files of a task or plan, or the paths within a folder.");
  list->add_option("subject", told->subject, "TASK, PLAN, PLAN/STEP, or a file as for get")->required();
  on_connected(*list, context, [&context, told](client& node) { return list_files(context, node, told->subject); });

  auto* check =
      files->add_subcommand("check", "Read the whole file store, and list files that are missing or damaged.");
  on_connected(*check, context, [&context](client& node) { return check_files(context, node); });

  auto* adopt = files->add_subcommand("adopt", "Mark the file store as this cluster's own, such as after a restore.");
  adopt->footer(
      "The cluster then removes the pieces that it no longer uses. No other cluster may still use the store. The store "
      "may be empty: the command counts the files that are missing.");
  on_connected(*adopt, context, [&context](client& node) { return adopt_store(context, node); });

  add_cache_commands(app, context);
  add_outputs_command(*app.get_subcommand("task"), context);
}

}  // namespace hive::hivectl
