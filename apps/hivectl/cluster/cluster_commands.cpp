#include <charconv>
#include <limits>
#include <memory>

#include "apps/hivectl/cluster/cluster_actions.hpp"
#include "apps/hivectl/cluster/cluster_status.hpp"

namespace hive::hivectl {
namespace {

/// As cluster.node_id of hived.
constexpr std::uint64_t node_id_max = std::numeric_limits<std::int64_t>::max();

using arguments_ptr = std::shared_ptr<cluster_arguments>;

/// Reads the text itself: conversions of the library take -1 and what is too large for the largest number there is.
CLI::Option* add_node_id(CLI::App& command, const arguments_ptr& told, const std::string& name,
                         const std::string& about) {
  const auto read = [told](const CLI::results_t& texts) {
    const std::string& text = texts.front();
    std::uint64_t value = 0;
    const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (failure != std::errc{} || end != text.data() + text.size() || value < 1 || value > node_id_max)
      throw CLI::ValidationError("NODE_ID", "must be 1 to " + std::to_string(node_id_max) + ", not " + text);
    told->node_id = value;
    return true;
  };
  return command.add_option(name, read, about)->type_name("NUMBER");
}

void require_node_id(CLI::App& command, const arguments_ptr& told) {
  add_node_id(command, told, "NODE_ID", "cluster.node_id of the node")->required();
}

/// Where others are to find the node: a port that a person could mistype is looked at before anything is asked.
void require_endpoint(CLI::App& command, const arguments_ptr& told, const std::string& name, const std::string& about) {
  command.add_option(name, told->endpoint, about)
      ->required()
      ->type_name("HOST:PORT")
      ->check([](const std::string& text) {
        const auto address = config::parse_reachable_endpoint(text, "ENDPOINT");
        return address ? std::string{} : address.failure().message;
      });
}

void add_role_commands(CLI::App& group, session& context) {
  auto told = std::make_shared<cluster_arguments>();
  const auto run = [&context, told](const auto& fill, const std::string& words) {
    context.action = [&context, told, fill, words] {
      v1::ChangeClusterRequest request;
      fill(request);
      return change_member(context, request, id_text(told->node_id) + words);
    };
  };
  auto* promote = group.add_subcommand("promote", "Let a stand-by vote; waits until it has the log.");
  require_node_id(*promote, told);
  promote->callback([run, told] {
    run([told](v1::ChangeClusterRequest& request) { request.mutable_promote()->set_node_id(told->node_id); },
        " is a voter now");
  });
  auto* demote = group.add_subcommand("demote", "Make a voter a stand-by.");
  require_node_id(*demote, told);
  demote->add_flag("--force", told->is_forced, "also if fewer than three voters are left");
  demote->callback([run, told] {
    run(
        [told](v1::ChangeClusterRequest& request) {
          request.mutable_demote()->set_node_id(told->node_id);
          request.mutable_demote()->set_is_forced(told->is_forced);
        },
        " is a stand-by now");
  });
  auto* remove = group.add_subcommand("remove", "Remove a member; its id is not to be used again.");
  require_node_id(*remove, told);
  remove->add_flag("--force", told->is_forced, "also if fewer than three voters are left");
  remove->callback([run, told] {
    run(
        [told](v1::ChangeClusterRequest& request) {
          request.mutable_remove()->set_node_id(told->node_id);
          request.mutable_remove()->set_is_forced(told->is_forced);
        },
        " is a member no more; stop it, and never start it with this data again");
  });
}

void add_recover_command(CLI::App& group, session& context) {
  auto told = std::make_shared<cluster_arguments>();
  auto* command = group.add_subcommand(
      "recover",
      "Last resort when most voters are lost for ever: make a stopped node the only member. Works on its data.");
  command->add_option("--data-dir", told->data_dir, "node.data_dir of the node")->required()->type_name("DIR");
  add_node_id(*command, told, "--node-id", "cluster.node_id of the node")->required();
  require_endpoint(*command, told, "--endpoint", "where the node will be reached");
  command->add_flag("--yes", told->is_agreed, "do it; without this the command only says what would be lost");
  command->callback([&context, told] { context.action = [&context, told] { return recover_member(context, *told); }; });
}

}  // namespace

void add_cluster_commands(CLI::App& app, session& context) {
  auto* group = app.add_subcommand("cluster", "Look at the cluster and change it.");
  group->require_subcommand(1);
  group->footer(
      "Examples:\n"
      "  hivectl cluster status                                 who leads, who is linked, how far each is\n"
      "  hivectl cluster add 4 n4.example.org:7117              a node that runs, empty, with node_id = 4\n"
      "  hivectl cluster remove 3                               a dead one; its id is not to be used again\n"
      "  hivectl cluster replace 3                              one that runs again, with an empty folder\n"
      "  hivectl cluster transfer                               before the restart of the leader\n"
      "docs/operate/cluster.md leads through it.");

  auto* status =
      group->add_subcommand("status",
                            "Show the members, who leads, and how far each has come, as the leader knows it; "
                            "without one, as the first node that answers does.");
  status->callback([&context] { context.action = [&context] { return show_cluster_status(context); }; });

  auto* initializing = group->add_subcommand(
      "init", "Make the node that is asked the first member of its cluster; it keeps all that it has.");
  initializing->callback([&context] { context.action = [&context] { return init_cluster(context); }; });

  auto told = std::make_shared<cluster_arguments>();
  auto* adding = group->add_subcommand("add", "Add a node that runs, empty, and let it vote once it has caught up.");
  require_node_id(*adding, told);
  require_endpoint(*adding, told, "ENDPOINT", "cluster.endpoint of the node");
  adding->add_flag("--stand-by", told->is_stand_by, "leave it without a vote");
  adding->add_option("--for", told->wait, "Longest time to catch up, e.g. 30m")->capture_default_str();
  adding->footer("May be repeated: what is done already is left as it is.");
  adding->callback([&context, told] { context.action = [&context, told] { return add_member(context, *told); }; });

  add_role_commands(*group, context);

  auto lost = std::make_shared<cluster_arguments>();
  auto* replacing = group->add_subcommand(
      "replace", "Take a member that lost its data in again, with an empty folder and what the others have.");
  require_node_id(*replacing, lost);
  replacing->add_flag("--force", lost->is_forced, "also while another voter is away");
  replacing->add_option("--for", lost->wait, "Longest time to catch up, e.g. 30m")->capture_default_str();
  replacing->footer(
      "For a node that the others refuse because its data folder was emptied or put back from a copy: stop it, empty\n"
      "its folder, start it, then replace it. It is removed and added again in one go.");
  replacing->callback(
      [&context, lost] { context.action = [&context, lost] { return replace_member(context, *lost); }; });

  auto target = std::make_shared<cluster_arguments>();
  auto* transferring = group->add_subcommand("transfer", "Hand leadership over, before a restart for example.");
  add_node_id(*transferring, target, "NODE_ID", "the voter to lead (default: the one with the most of the log)");
  transferring->callback(
      [&context, target] { context.action = [&context, target] { return transfer_leadership(context, *target); }; });

  add_recover_command(*group, context);
}

}  // namespace hive::hivectl
