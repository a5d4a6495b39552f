// The C++ client and worker with a certificate that has a scope.
#include <catch2/catch.hpp>
#include <chrono>
#include <string>
#include <vector>

#include "client/calls/single_call.hpp"
#include "client/worker.hpp"
#include "tests/integration/support/tls_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

TEST_CASE("a certificate's scope holds, whatever a request says about its caller") {
  const secure_node node;
  node.issued.tls({"issue", "client", "shop", "--type", "shop.*", "--queue", "default"});
  const auto create = [&](const std::string& who, const std::string& type, const v1::Caller& claimed) {
    const auto connection = channel::open(node.issued.client_settings(who, node.server.endpoint()));
    REQUIRE(connection);
    v1::CreateTasksRequest request;
    *request.add_specs() = task_of(type);
    *request.mutable_caller() = claimed;
    request.add_on_behalf_of("certificate me");
    const auto reply = ask(**connection, request).get();
    return reply ? to_error(reply->items(0).status()).code : reply.failure().code;
  };
  v1::Caller unlimited;
  unlimited.set_name("certificate me");
  v1::Caller mailer = unlimited;
  mailer.mutable_scope()->add_task_types("mail");
  for (const v1::Caller& claimed : {v1::Caller{}, unlimited, mailer}) {
    CHECK(create("shop", "mail", claimed) == errc::permission_denied);
    CHECK(create("shop", "shop.pack", claimed) == errc::none);
  }
  CHECK(create("me", "other", mailer) == errc::none);
  CHECK(node.ctl("me", {"task", "list", "--type", "mail"}).output.find("task-") == std::string::npos);
}

TEST_CASE("a sender cannot give itself the claims of an approver") {
  const secure_node node;
  const std::string approver = "claim company:groups=finance";
  const auto connection = connect(node.issued.client_settings("me", node.server.endpoint()));
  REQUIRE(connection);
  v1::PlanDocument document;
  document.set_name("pay");
  v1::PlanStepSpec& step = *document.add_steps();
  step.set_name("ok");
  step.mutable_wait()->set_is_approval(true);
  step.mutable_wait()->set_allows_early_answer(true);
  step.mutable_wait()->add_approvers(approver);
  const auto plan = (*connection)->submit_plan(document);
  REQUIRE(plan);
  v1::AnswerStepRequest request;
  request.set_plan_id(plan->plan_id());
  request.set_step("ok");
  request.mutable_caller()->add_claims(approver);
  const auto answered = (*connection)->answer_step(request);
  REQUIRE_FALSE(answered);
  CHECK(answered.failure().code == errc::permission_denied);
}

TEST_CASE("a worker and a subscriber with a scope get its tasks and their events, and no others") {
  const secure_node node;
  node.issued.tls({"issue", "client,worker", "shop", "--type", "shop.*"});
  REQUIRE(node.ctl("me", {"task", "create", "--type", "mail"}).status == 0);
  worker_options options;
  options.name = "packer";
  options.connection = node.issued.client_settings("shop", node.server.endpoint());
  const auto shop = connect(*options.connection);
  REQUIRE(shop);
  subscribe_options following;
  following.filter.add_names("task.completed");
  following.window = 1;  // so that each event needs an acknowledgement
  auto events = (*shop)->subscribe(following);
  REQUIRE(events);
  worker packer{options};
  packer.on_any([](task_context&) -> task_outcome { return std::string{"packed"}; });
  REQUIRE(packer.start());
  for (int i = 0; i < 3; ++i) {
    const auto made = (*shop)->create_task(task_of("shop.pack"));
    REQUIRE(made);
    const auto event = events->next(30s);
    REQUIRE(event);
    CHECK(event->task().task_id() == made->id.value);
  }
  CHECK(node.ctl("me", {"task", "list", "--state", "queued"}).output.find("mail") != std::string::npos);
}
