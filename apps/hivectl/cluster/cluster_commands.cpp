#include <limits>
#include <memory>

#include "apps/hivectl/cluster/cluster_actions.hpp"
#include "apps/hivectl/cluster/cluster_status.hpp"
#include "base/text.hpp"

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
    const std::uint64_t value = parse_number<std::uint64_t>(text).value_or(0);
    if (value < 1 || value > node_id_max)
      throw CLI::ValidationError("NODE_ID", "must be 1 to " + std::to_string(node_id_max) + ", not " + text);
    told->node_id = value;
    return true;
  };
  return command.add_option(name, read, about)->type_name("NUMBER");
}

void require_node_id(CLI::App& command, const arguments_ptr& told) {
  add_node_id(command, told, "NODE_ID", "The node's cluster.node_id")->required();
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

void add_catch_up_limit(CLI::App& command, const arguments_ptr& told) {
  command.add_option_function<std::string>(
      "--for", [told](const std::string& text) { told->wait = text; },
      "Time limit, such as 30m (default: stop after 10m without progress)");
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
  auto* promote = group.add_subcommand("promote", "Promote a standby to a voter, once it has caught up.");
  require_node_id(*promote, told);
  promote->callback([run, told] {
    run([told](v1::ChangeClusterRequest& request) { request.mutable_promote()->set_node_id(told->node_id); },
        " is now a voter");
  });
  auto* demote = group.add_subcommand("demote", "Demote a voter to a standby.");
  require_node_id(*demote, told);
  demote->add_flag("--force", told->is_forced, "Proceed even if fewer than three voters would remain");
  demote->callback([run, told] {
    run(
        [told](v1::ChangeClusterRequest& request) {
          request.mutable_demote()->set_node_id(told->node_id);
          request.mutable_demote()->set_is_forced(told->is_forced);
        },
        " is now a standby");
  });
  auto* remove = group.add_subcommand("remove", "Remove a member. Never reuse its id.");
  require_node_id(*remove, told);
  remove->add_flag("--force", told->is_forced, "Proceed even if fewer than three voters would remain");
  remove->callback([run, told] {
    run(
        [told](v1::ChangeClusterRequest& request) {
          request.mutable_remove()->set_node_id(told->node_id);
          request.mutable_remove()->set_is_forced(told->is_forced);
        },
        " was removed; stop it, and never start it with this data again");
  });
}

void add_recover_command(CLI::App& group, session& context) {
  auto told = std::make_shared<cluster_arguments>();
  auto* command = group.add_subcommand(
      "recover", "Force a stopped node to be the only member. Last resort after permanent loss of the quorum.");
  command->add_option("--data-dir", told->data_dir, "The node's node.data_dir")->required()->type_name("DIR");
  add_node_id(*command, told, "--node-id", "The node's cluster.node_id")->required();
  require_endpoint(*command, told, "--endpoint", "Address at which clients and other nodes will reach this node");
  command->add_flag("--yes", told->is_agreed, "Confirm the recovery; without it, only show what would be lost");
  on_chosen(*command, context, recover_member, told);
}

}  // namespace

void add_cluster_commands(CLI::App& app, session& context) {
  auto* group = app.add_subcommand("cluster", "Show the cluster and change its members.");
  group->require_subcommand(1);
  group->footer("Guide: docs/operate/cluster.md");

  auto* status = group->add_subcommand(
      "status",
      "Show the members, the leader and replication lag. Without a leader, the first reachable node answers.");
  on_chosen(*status, context, show_cluster_status);

  auto* initializing = group->add_subcommand(
      "init", "Create a cluster with the node at --endpoint as its first member. The node keeps its data.");
  on_chosen(*initializing, context, init_cluster);

  auto told = std::make_shared<cluster_arguments>();
  auto* adding =
      group->add_subcommand("add", "Add a running, empty node, and promote it to a voter once it has caught up.");
  require_node_id(*adding, told);
  require_endpoint(*adding, told, "ENDPOINT", "The node's cluster.endpoint");
  adding->add_flag("--stand-by", told->is_stand_by, "Keep it as a standby, which does not vote");
  add_catch_up_limit(*adding, told);
  adding->footer("This command is safe to repeat: it skips the steps that are already done.");
  on_chosen(*adding, context, add_member, told);

  add_role_commands(*group, context);

  auto lost = std::make_shared<cluster_arguments>();
  auto* replacing =
      group->add_subcommand("replace", "Rejoin a member that lost its data. It gets a copy from the leader.");
  require_node_id(*replacing, lost);
  replacing->add_flag("--force", lost->is_forced, "Proceed even if another voter is down");
  add_catch_up_limit(*replacing, lost);
  replacing->footer(
      "Use this when the cluster rejects a node because its data folder was emptied or restored from a copy. First "
      "stop\n"
      "the node, empty its data folder and start it. The command removes the member and adds it again.");
  on_chosen(*replacing, context, replace_member, lost);

  auto target = std::make_shared<cluster_arguments>();
  auto* transferring = group->add_subcommand("transfer", "Transfer leadership, for example before a restart.");
  add_node_id(*transferring, target, "NODE_ID", "The voter that should lead (default: the most up-to-date one)");
  on_chosen(*transferring, context, transfer_leadership, target);

  add_recover_command(*group, context);
}

}  // namespace hive::hivectl
