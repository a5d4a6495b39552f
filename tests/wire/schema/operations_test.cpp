#include "wire/schema/operations.hpp"

#include <map>
#include <set>

#include <caf/replies_to.hpp>
#include <catch2/catch.hpp>

#include "wire/messages/interfaces.hpp"

using namespace hive;

namespace {

template <class Input, class Output>
struct signature_types;
template <class Input, class... Outputs>
struct signature_types<caf::detail::type_list<Input>, caf::output_tuple<Outputs...>> {
  static void check(const std::string& service, std::set<const google::protobuf::Descriptor*>& seen) {
    const auto* const found = schema::find_operation(*Input::descriptor());
    INFO(Input::descriptor()->name());
    REQUIRE(found != nullptr);
    CHECK(found->front == service);
    seen.insert(Input::descriptor());
    using first = std::tuple_element_t<0, std::tuple<Outputs...>>;
    if constexpr (std::is_void_v<first>)
      CHECK(found->response == nullptr);
    else
      CHECK(found->response == first::descriptor());
  }
};

template <class... Inputs, class... Outputs>
void check_signatures(const std::string& service, std::set<const google::protobuf::Descriptor*>& seen,
                      caf::detail::type_list<caf::typed_mpi<Inputs, Outputs>...>) {
  (signature_types<Inputs, Outputs>::check(service, seen), ...);
}

}  // namespace

TEST_CASE("the schema and the interfaces of the front actors say the same") {
  std::set<const google::protobuf::Descriptor*> seen;
  check_signatures("Node", seen, node_actor::signatures{});
  check_signatures("TaskManager", seen, task_manager_actor::signatures{});
  check_signatures("WorkerRegistry", seen, worker_registry_actor::signatures{});
  check_signatures("Dispatcher", seen, dispatcher_actor::signatures{});
  check_signatures("PlanSupervisor", seen, plan_supervisor_actor::signatures{});
  check_signatures("EventBus", seen, event_bus_actor::signatures{});
  check_signatures("ClusterManager", seen, cluster_manager_actor::signatures{});
  check_signatures("ClusterManager", seen, file_service_actor::signatures{});
  for (const auto& one : schema::operations()) {
    INFO(one.name);
    CHECK(seen.contains(one.request));
  }
}

TEST_CASE("every operation has an HTTP route, or a reason to have none") {
  const std::map<std::string, std::string> reasons{{"Hello", "HTTP has no first word"},
                                                   {"Ping", "GET /status does it"},
                                                   {"ReportTasks", "POST /sessions/ID/reports"},
                                                   {"UploadPlanPart", "POST /plans takes a plan whole"},
                                                   {"Subscribe", "GET /events as a stream"},
                                                   {"Acknowledge", "a stream goes on behind a cursor"},
                                                   {"Unsubscribe", "a stream ends with its connection"},
                                                   {"ReadBarrier", "a part of every read"},
                                                   {"OpenBackup", "hivectl backup"},
                                                   {"ReadBackup", "hivectl backup"},
                                                   {"CloseBackup", "hivectl backup"},
                                                   {"CloseCall", "the API sends it for its clients"},
                                                   {"PeerHello", "between nodes only"}};
  for (const auto& one : schema::operations()) {
    INFO(one.name);
    CHECK(one.rules.http().empty() == reasons.contains(one.name));
  }
}

TEST_CASE("every operation says what it is, who may, and what it is about") {
  std::set<std::string> routes;
  for (const auto& one : schema::operations()) {
    INFO(one.name);
    CHECK_FALSE(one.rules.summary().empty());
    CHECK(one.rules.kind() != v1::Operation::KIND_UNSPECIFIED);
    CHECK((one.rules.roles_size() > 0 || one.name == "PeerHello"));
    if (!one.rules.item().empty()) CHECK(one.request->FindFieldByName(one.rules.item()) != nullptr);
    if (one.rules.http().empty()) continue;
    CHECK(routes.insert(one.rules.http()).second);
    const auto& item = one.rules.item();
    const auto* const about = item.empty() ? nullptr : one.request->FindFieldByName(item)->message_type();
    const auto& fields = about == nullptr ? *one.request : *about;
    for (std::size_t at = 0; (at = one.rules.http().find('{', at)) != std::string::npos; ++at) {
      const auto name = one.rules.http().substr(at + 1, one.rules.http().find('}', at) - at - 1);
      INFO(name);
      CHECK(fields.FindFieldByName(name) != nullptr);
    }
  }
}

// python/tests/test_late_copies.py tries each operation that has the field.
TEST_CASE("every change has a call identity, or a reason why a late copy of it does no harm") {
  const std::map<std::string, std::string> reasons{
      {"ReportTasks", "a report names its attempt"},       {"Heartbeat", "it only keeps a worker alive"},
      {"WantPieces", "pieces are named by their content"}, {"PutPiece", "pieces are named by their content"},
      {"AddTree", "trees are named by their content"},     {"CheckFiles", "it records what the store has now"},
      {"CloseCall", "the first answer to a call stays"}};
  // These do not pass through the ledger, so no client may repeat them.
  const std::set<std::string> never_repeated{"ChangeCluster", "TestWebhook"};
  for (const auto& one : schema::operations()) {
    INFO(one.name);
    const bool is_exempt = reasons.contains(one.name) || never_repeated.contains(one.name);
    const bool has_identity = one.request->FindFieldByName("call_identity") != nullptr;
    CHECK(has_identity == (one.rules.kind() == v1::Operation::CHANGE && !is_exempt));
    if (never_repeated.contains(one.name)) CHECK_FALSE(one.rules.is_repeatable());
  }
}
