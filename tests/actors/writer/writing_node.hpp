#pragma once

#include "actors/context/peer_network.hpp"
#include "tests/actors/fixture.hpp"
#include "tests/actors/poison.hpp"
#include "tests/core/plans/flagged_plans.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::test {

class no_network final : public peer_network {
 public:
  void introduce(v1::PeerStanding, std::uint32_t) override {}
  void reach(std::vector<peer>) override {}
  void send(std::uint64_t, v1::PeerMessage) override {}
};

/// Each step needs the one before it.
inline v1::CreatePlanRequest chain_of(const std::vector<std::string>& names) {
  v1::CreatePlanRequest plan;
  set_plan_flags(*plan.mutable_document());
  for (std::size_t i = 0; i < names.size(); ++i) {
    auto& step = *plan.mutable_document()->add_steps();
    step.set_name(names[i]);
    step.mutable_task()->set_type("noop");
    step.mutable_task()->set_title(names[i]);
    if (i > 0) step.add_needs(names[i - 1]);
  }
  return plan;
}

/// A node that stands alone, or the one member of a cluster.
struct writing_node : node_fixture {
  explicit writing_node(bool as_member) : is_member(as_member) {
    context->incarnation = 1;
    context->config.node.data_dir = folder.path().string();
    if (!is_member) return;
    context->config.cluster.name = "test";
    context->config.cluster.node_id = 1;
    context->config.cluster.endpoint = "10.0.0.1:7117";
    context->config.cluster.peers = {"1=10.0.0.1:7117"};
    context->peers = std::make_shared<no_network>();
  }

  void begin() {
    if (is_member) context->cluster = std::make_shared<cluster_view>();
    start();
    await_leadership();
  }
  void await_leadership() {
    for (int i = 0; i < 1000 && !leadership_of(*context).is_leader(); ++i) advance(std::chrono::milliseconds(10));
    REQUIRE(leadership_of(*context).is_leader());
    settle();
  }
  /// As after a crash.
  void begin_again() {
    runtime->end_actors();
    settle();
    context->is_stopping = false;
    context->time = std::make_shared<log_time>();
    ++context->incarnation;
    begin();
  }

  /// One request a title, all of them before anything is handled; the outcomes, or the failures, in their order.
  std::vector<v1::Status> create_together(const std::vector<std::string>& titles) {
    std::vector<v1::Status> found(titles.size());
    auto crowd = system.spawn([&](caf::event_based_actor* self) -> caf::behavior {
      for (std::size_t i = 0; i < titles.size(); ++i) {
        auto request = std::make_shared<ledger_request>();
        auto& spec = *request->commands.emplace_back().mutable_create_task()->mutable_spec();
        spec.set_type("noop");
        spec.set_title(titles[i]);
        if (titles[i] == "poison") poison::set_key(spec, "poison");
        self->request(runtime->writer(), caf::infinite, std::move(request))
            .then([&found, i](const ledger_reply_ptr& reply) { found[i] = reply->outcomes.at(0).status(); },
                  [&found, i](const caf::error& failure) { found[i] = to_status(to_error(failure)); });
      }
      return {[](int) {}};
    });
    settle();
    caf::anon_send_exit(crowd, caf::exit_reason::kill);
    settle();
    return found;
  }
  /// The store fails when the task of this title is written.
  void throw_at(const std::string& title, const core::table_error& failure) {
    store.on_put([title, failure](core::table where, std::string_view value) {
      if (where == core::table::task_spec && value.find(title) != std::string_view::npos) throw failure;
    });
  }

  temporary_folder folder;
  const bool is_member;
};

}  // namespace hive::test
