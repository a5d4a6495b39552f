// Released programs know six front actors, and send the file operations to the cluster_manager.
#include <map>
#include <string>

#include "actors/front/basp_bridge.hpp"
#include "tests/actors/fixture.hpp"

using namespace hive;
using namespace hive::test;

TEST_CASE_METHOD(node_fixture, "file requests have the receiver and the roles that they had in release 1.1.0") {
  start();
  const node_directory& directory = runtime->directory();
  const auto node = caf::actor_cast<caf::strong_actor_ptr>(runtime->front());
  const auto rules = make_access_rules(runtime->front(), directory);
  const role_set users = role::client | role::operator_;
  const std::map<std::string, role_set> released{
      {"WantPieces", users | role::worker}, {"PutPiece", users | role::worker}, {"AddTree", users | role::worker},
      {"GetTree", users | role::reader},    {"GetPiece", users | role::reader}, {"ListCache", users | role::reader},
      {"GetTaskTree", role::worker},        {"GetTaskPiece", role::worker},     {"DropCache", users},
      {"CheckFiles", role::operator_},      {"AdoptFileStore", role::operator_}};
  for (const auto& [name, roles] : released) {
    const std::string type = "hive.v1." + name + "Request";
    INFO(type);
    const auto* const request = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(type);
    REQUIRE(request != nullptr);
    CHECK(receiver_of(*request, node, directory)->id() == directory.cluster_manager->id());
    for (const role who : {role::reader, role::client, role::worker, role::operator_}) {
      const auto verdict = rules->check(directory.cluster_manager->id(), type, who);
      CHECK((verdict == gate::access_rules::verdict::allowed) == roles.has_any_of(who));
    }
  }
}

TEST_CASE_METHOD(node_fixture,
                 "the cluster_manager passes a file request to the file actor, which answers the sender") {
  start();
  const auto waiting_at = [this](const std::string& actor) {
    const auto depths = context->mailboxes.depths();
    return std::map(depths.begin(), depths.end()).at(actor);
  };
  caf::scoped_actor self{system, true};
  v1::GetTreeRequest request;
  request.set_tree(std::string(64, 'a'));
  auto pending = self->request(of<caf::actor>(runtime->directory().cluster_manager), caf::infinite, request);
  coordinator.run_once();
  CHECK(waiting_at("cluster_manager") == 0);
  CHECK(waiting_at("files") == 1);
  settle();
  CHECK(waiting_at("files") == 0);
  errc code = errc::none;
  pending.receive([](const v1::GetTreeResponse&) {}, [&](const caf::error& failure) { code = to_error(failure).code; });
  CHECK(code == errc::not_found);
}
