#include <iostream>
#include <utility>

#include "apps/hivectl/limits/limit_settings.hpp"

namespace hive::hivectl {
namespace {

/// What `hold create` and `hold release` are about, as it was typed: one of these.
struct held_options {
  std::string name;
  std::string queue;
  std::string type;
  std::string label;
  std::string message;

  [[nodiscard]] std::string hold() const {
    if (!queue.empty()) return "queue:" + queue;
    if (!type.empty()) return "type:" + type;
    return label.empty() ? name : "label:" + label;
  }
};

int change_hold(session& context, const held_options& told, bool is_released) {
  const std::string name = told.hold();
  if (name.empty())
    return is_released
               ? fail_usage("name the hold to release, as shown by hivectl hold list", "hivectl hold release --help")
               : fail_usage("select the tasks to hold with --queue, --type or --label", "hivectl hold create --help");
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  if (!is_released && name.find_first_of(",*") != std::string::npos) {
    std::cerr << "warning: " << one_line(name)
              << " is one exact name, not a list or a pattern; create a hold for each name\n";
  }
  const auto changed =
      is_released ? connection->release_hold(name, told.message) : connection->create_hold(name, told.message);
  return print_change(context, changed, name + (is_released ? "  released" : "  held"));
}

int list_holds(session& context, client& connection) {
  v1::ListHoldsRequest request;
  request.set_limit(1000);
  const auto all = read_all_names(
      request, [&](const auto& page) { return connection.list_holds(page); },
      [](auto& page) { return page.mutable_holds(); });
  if (!all) return fail(context, all.failure());
  if (!context.out.is_table()) return print_data(context, all->holds());
  table rows{.headers = {"NAME", "SINCE", "BY", "REASON"}, .rows = {}, .ends_with_message = true};
  for (const v1::Hold& hold : all->holds())
    rows.rows.push_back({hold.name(), short_time(hold.created_unix_ms()), text_or_dash(hold.created_by()),
                         text_or_dash(hold.reason())});
  context.out.print(rows);
  return 0;
}

}  // namespace

void add_hold_commands(CLI::App& app, session& context) {
  auto* holds = app.add_subcommand("hold", "Temporarily stop tasks from starting, by queue, type or label.");
  holds->require_subcommand(1);
  for (const bool is_released : {false, true}) {
    auto* command = holds->add_subcommand(is_released ? "release" : "create",
                                          is_released ? "Release a hold, so that its tasks can start."
                                                      : "Stop matching tasks from starting. Running tasks continue.");
    auto told = std::make_shared<held_options>();
    auto* queue = command->add_option("--queue", told->queue, "All tasks in this queue (same as queue pause)");
    auto* type = command->add_option("--type", told->type, "All tasks of this type, such as process");
    auto* label = command->add_option("--label", told->label, "All tasks with this label, as KEY=VALUE");
    type->excludes(queue);
    label->excludes(queue)->excludes(type);
    if (is_released) {
      auto* name =
          command->add_option("name", told->name, "Hold name, as shown by hold list; or use one of the options");
      name->excludes(queue)->excludes(type)->excludes(label);
    }
    command->add_option("--message", told->message, "Reason, shown with the hold");
    command->callback([&context, told, is_released] {
      context.action = [&context, told, is_released] { return change_hold(context, *told, is_released); };
    });
  }
  auto* list = holds->add_subcommand("list", "List holds, with who created each and why.");
  on_chosen(*list, context, list_holds);
}

}  // namespace hive::hivectl
