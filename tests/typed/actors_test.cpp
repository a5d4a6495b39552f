// docs/clients/actors.md quotes lines of this file.
#include <chrono>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <google/protobuf/empty.pb.h>
#include <caf/io/middleman.hpp>
#include <catch2/catch.hpp>
#include <hive/caf.hpp>
#include <hive/caf_operations.hpp>

#include "client/log.hpp"
#include "client/test_node.hpp"
#include "client/workflow.hpp"
#include "tests/client/tcp_relay.hpp"

namespace actors_test {
struct parcel {
  std::string item;
};
struct receipt {
  std::string tracking;
};
}  // namespace actors_test
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(actors_test::parcel)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(actors_test::receipt)

namespace actors_test {
namespace {

using namespace std::chrono_literals;
using hive::errc;
using shipper = hive::task_actor<receipt, parcel>;
using slow_shipper = hive::job_actor<receipt, parcel>;

constexpr hive::task<receipt(parcel)> ship{"ship", {.max_attempts = 2, .backoff = 1ms}};
constexpr hive::task<void()> ping{"ping"};

static_assert(!std::is_base_of_v<hive::protobuf_content, caf::detail::tuple_vals<google::protobuf::Empty>>,
              "a program's own protobuf messages keep CAF's definition");

struct small_config : caf::actor_system_config {
  small_config() { set("scheduler.max-threads", 2); }
};

struct scene {
  explicit scene(std::uint32_t requests_max = 100) {
    auto options = node.options();
    options.slots = 10;
    options.requests_max = requests_max;
    owner.emplace("shop", options);
  }

  hive::test_node node{{.skip_time = false}};
  small_config config;
  caf::actor_system system{config};
  std::optional<hive::app> owner;
};

/// Collects the library's log while it lives.
class log_lines {
 public:
  log_lines() {
    hive::set_log_callback([this](hive::log_level, std::string_view line) {
      const std::lock_guard lock{mutex_};
      text_ += line;
      changed_.notify_all();
    });
  }
  ~log_lines() { hive::set_log_callback({}); }

  bool has(std::string_view part, std::chrono::seconds patience = {}) {
    std::unique_lock lock{mutex_};
    return changed_.wait_for(lock, patience, [&] { return text_.find(part) != std::string::npos; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::string text_;
};

std::uint16_t port_of(const hive::test_node& node) {
  return static_cast<std::uint16_t>(std::stoi(node.options().endpoint.substr(sizeof "127.0.0.1")));
}

/// Waits for the response to a request.
template <class Response, class Asked>
Response answer_of(Asked asked) {
  Response answer;
  asked.receive([&](Response& given) { answer = std::move(given); },
                [](caf::error& why) { FAIL(to_string(hive::to_error(why))); });
  return answer;
}

template <class Response = receipt, class Asked>
caf::error error_of(Asked asked) {
  caf::error answer;
  asked.receive([](Response&) { FAIL("the request has succeeded"); }, [&](caf::error& why) { answer = why; });
  return answer;
}

template <class Message>
Message next(caf::scoped_actor& self) {
  std::optional<Message> found;
  self->receive([&](Message& given) { found = std::move(given); }, caf::after(1min) >> [] { FAIL("nothing came"); });
  return *found;
}

shipper::behavior_type shipping() {
  return {[tries = 0](const parcel& given) mutable -> caf::result<receipt> {
    if (given.item == "a ghost") return hive::without_retry(hive::make_error(errc::not_found, "no such item", "item"));
    if (given.item == "a fad") return hive::without_retry(hive::retry_after(hive::make_error(errc::not_found), 1h));
    if (given.item == "a cake") return caf::error{7, caf::atom("shop"), caf::make_message("too soft")};
    if (given.item == "a clock" && ++tries == 1) return hive::retry_after(hive::make_error(errc::unavailable), 5ms);
    return receipt{given.item + " " + std::to_string(tries)};
  }};
}

/// Tells `observer` of each task, and answers only after a cancel.
slow_shipper::behavior_type waiting(slow_shipper::pointer self, const caf::actor& observer) {
  const auto open = std::make_shared<std::map<std::string, caf::typed_response_promise<receipt>>>();
  return {[=](const parcel&, const hive::job& job) {
            job.log("waiting for the courier");
            caf::anon_send(observer, job.id());
            return (*open)[job.id()] = self->make_response_promise<receipt>();
          },
          [=](const hive::job_canceled& canceled) {
            if (auto entry = open->extract(canceled.job.id()))
              entry.mapped().deliver(hive::make_error(errc::unavailable, "stopped"));
          }};
}

TEST_CASE("actors request and serve tasks, and errors keep their codes") {
  scene here;
  auto& system = here.system;
  auto& app = *here.owner;
  caf::scoped_actor self{system};
  const auto worker = system.spawn(shipping);
  const auto pinged = system.spawn([]() -> hive::task_actor<void>::behavior_type { return {[](caf::unit_t) {}}; });
  constexpr hive::workflow<receipt(parcel)> order{"order"};
  app.on(ship, hive::to_actor(system, ship, worker));
  app.on(ping, hive::to_actor(system, ping, pinged));
  app.on(order, [](hive::context& ctx, const parcel& given) { return ctx.call(ship, given); });
  app.start();
  const auto client = hive::spawn_client(system, app, ship);

  CHECK(answer_of<receipt>(self->request(client, 1min, parcel{"a book"})).tracking == "a book 0");
  const shipper orders = hive::spawn_client(system, app, order);
  CHECK(answer_of<receipt>(self->request(orders, 1min, parcel{"a pen"})).tracking == "a pen 0");
  self->request(hive::spawn_client(system, app, ping), 1min, caf::unit)
      .receive([] {}, [](caf::error& why) { FAIL(to_string(why)); });

  const auto once = [&] {
    return self->request(client, 1min, parcel{"a clock"}, hive::task_options{.idempotency_key = "order-17"});
  };
  CHECK(answer_of<receipt>(once()).tracking == "a clock 2");
  CHECK(answer_of<receipt>(once()).tracking == "a clock 2");

  const auto missing = error_of(self->request(client, 1min, parcel{"a ghost"}));
  CHECK((missing == errc::not_found));
  CHECK(hive::to_error(missing).message == "no such item");
  CHECK(hive::to_error(missing).field == "item");
  CHECK((error_of(self->request(client, 1min, parcel{"a fad"})) == errc::not_found));
  const auto own = error_of(self->request(client, 1min, parcel{"a cake"}));
  CHECK(own.compare(7, caf::atom("shop")) == 0);
  CHECK(own.context().get_as<std::string>(0) == "too soft");
  const auto bad = hive::to_error(error_of(self->request(client, 1min, parcel{"\xff"})));
  CHECK(bad.code == errc::invalid_argument);
  CHECK(bad.field == "payload.item");
  app.stop();
}

TEST_CASE("requests beyond the bound are refused, and open ones end with the app") {
  scene here{1};
  caf::scoped_actor self{here.system};
  const auto client = hive::spawn_client(here.system, *here.owner, ship);
  const auto cluster = hive::spawn_operations(here.system, *here.owner);
  const auto open = self->request(client, 1min, parcel{"a book"});
  CHECK((error_of(self->request(client, 1min, parcel{"a pen"})) == errc::resource_exhausted));

  here.owner.reset();
  CHECK((error_of(open) == errc::unavailable));
  CHECK((error_of(self->request(client, 1min, parcel{"a pen"})) == errc::unavailable));
  const auto late = self->request(cluster.workers, 1min, hive::v1::ListWorkersRequest{});
  CHECK((error_of<hive::v1::ListWorkersResponse>(late) == errc::unavailable));
}

TEST_CASE("a worker actor learns of a cancel, and its death fails its attempts and stops the claims") {
  scene here;
  auto& app = *here.owner;
  caf::scoped_actor self{here.system};
  const auto worker = here.system.spawn(waiting, caf::actor{self});
  app.on(ship, hive::to_actor(here.system, ship, worker));
  app.on(ping, [] {});
  app.start();
  const auto client = hive::spawn_client(here.system, app, ship);

  const auto canceled = self->request(client, 1min, parcel{"a book"});
  app.handle_of(ship, next<std::string>(self)).cancel();
  CHECK(hive::to_error(error_of(canceled)).field == "task.canceled");

  const auto held = self->request(client, 1min, parcel{"a pen"}, hive::task_options{.max_attempts = 1});
  next<std::string>(self);
  caf::anon_send_exit(worker, caf::exit_reason::kill);
  const auto why = hive::to_error(error_of(held));
  CHECK(why.code == errc::unavailable);
  CHECK_THAT(why.message, Catch::Contains("its actor has ended"));

  const auto later = app.submit(ship, {"a lamp"}, {.max_attempts = 1});
  app.run(ping);
  hive::app other{"other", here.node.options()};
  other.on(ship, [](const parcel& given) { return receipt{given.item}; });
  other.start();
  CHECK(later.result(1min).tracking == "a lamp");
}

TEST_CASE("each listener has its own cursor and window, and learns when its subscription ends") {
  scene here;
  auto& system = here.system;
  auto& app = *here.owner;
  caf::scoped_actor auditor{system};
  caf::scoped_actor mailer{system};
  caf::scoped_actor stuck{system};
  hive::broadcast(system, app, {"task.created"}, {auditor, mailer});
  hive::subscribe(system, app, {.names = {"task.created"}, .window = 2}, stuck);

  std::vector<std::string> ids;
  for (int i = 0; i < 10; ++i) ids.push_back(app.submit(ping).id());
  const auto first = next<hive::event>(auditor);
  CHECK(first.task_id == ids[0]);
  CHECK(first.type == "ping");
  for (const auto& id : ids) CHECK(next<hive::event>(mailer).task_id == id);
  CHECK(stuck->mailbox().size() <= 2);
  for (const auto& id : ids) CHECK(next<hive::event>(stuck).task_id == id);

  caf::scoped_actor resumed{system};
  hive::subscribe(system, app, {.names = {"task.created"}, .after = first.seq}, resumed);
  CHECK(next<hive::event>(resumed).task_id == ids[1]);

  here.owner.reset();
  CHECK(next<hive::subscription_ended>(mailer).why.code == errc::unavailable);
}

TEST_CASE("the library warns of a dropped listener and of a misspelled event") {
  log_lines log;
  scene here;
  auto listener = here.system.spawn([]() -> caf::behavior { return {[](const hive::event&) {}}; });
  hive::broadcast(here.system, *here.owner, {"task.*", "task.failed", "task.invoiced"}, {listener});
  CHECK_FALSE(log.has("unknown event"));
  hive::broadcast(here.system, *here.owner, {"task.complete"}, {listener});
  CHECK(log.has("did you mean 'task.completed'?"));
  listener = nullptr;
  CHECK(log.has("dropped the last handle", 1min));
}

TEST_CASE("a program that declares the system, the app and its worker in this order gets no warning") {
  log_lines log;
  {
    scene here;
    const auto worker = here.system.spawn(shipping);
    here.owner->on(ship, hive::to_actor(here.system, ship, worker));
    here.owner->start();
    here.owner->run(ship, {"a book"});
  }
  CHECK_FALSE(log.has("dropped the last handle"));
  CHECK_FALSE(log.has("older than the actor system"));
}

TEST_CASE("a remote actor serves tasks, but is refused as a listener") {
  struct networked : small_config {
    networked() { load<caf::io::middleman>(); }
  };
  scene here;
  networked near_config;
  networked far_config;
  caf::actor_system near{near_config};
  caf::actor_system far{far_config};
  const caf::scoped_actor listener{far};
  const auto port = far.middleman().publish(caf::actor{listener}, 0, "127.0.0.1");
  REQUIRE(port);
  const auto remote = near.middleman().remote_actor("127.0.0.1", *port);
  REQUIRE(remote);
  CHECK_THROWS_WITH(hive::subscribe(near, *here.owner, {}, *remote), Catch::Contains("remote actor"));

  constexpr hive::task<int(int)> negate{"negate"};
  const auto worker = caf::actor_cast<hive::task_actor<int, int>>(*remote);
  here.owner->on(negate, hive::to_actor(near, negate, worker));
  here.owner->start();
  const auto task = here.owner->submit(negate, 7);
  listener->receive([](int given) { return -given; });
  CHECK(task.result(1min) == -7);
  here.owner->stop();
}

TEST_CASE("the text of a failure is never taken for an error code") {
  scene here;
  caf::scoped_actor self{here.system};
  here.owner->on(ship, [](const parcel& given) -> receipt { throw hive::failure{given.item}; });
  here.owner->start();
  const auto client = hive::spawn_client(here.system, *here.owner, ship);
  for (const char* text : {"Invoice #42: already paid", "unavailable: sold out"}) {
    const auto why = hive::to_error(error_of(self->request(client, 1min, parcel{text})));
    CHECK(why.code == errc::failed_precondition);
    CHECK(why.field == "task.failed");
    CHECK_THAT(why.message, Catch::EndsWith(text));
  }
}

TEST_CASE("a new actor takes over the tasks that the old one never began") {
  scene here;
  auto& system = here.system;
  auto& app = *here.owner;
  caf::scoped_actor self{system};
  caf::scoped_actor doomed{system};
  const auto old = caf::actor_cast<shipper>(doomed);
  app.on(ship, hive::to_actor(system, ship, old));
  app.start();
  const auto begun = app.submit(ship, {"a vase"}, {.max_attempts = 1});
  doomed->receive([&](const parcel&) { return doomed->make_response_promise(); });
  const auto unread = app.submit(ship, {"a book"}, {.max_attempts = 1});
  doomed->await_data();
  doomed->cleanup(caf::exit_reason::kill, nullptr);
  CHECK_THROWS_WITH(begun.result(1min), Catch::Contains("its actor has ended"));
  CHECK(app.worker_error().has_value());

  const auto worker = system.spawn(shipping);
  app.on(ship, hive::to_actor(system, ship, worker));
  CHECK(unread.result(1min).tracking == "a book 0");
  CHECK_FALSE(app.worker_error().has_value());
}

TEST_CASE("the tasks that an actor had begun when it died go to its successor one at a time") {
  scene here;
  auto& app = *here.owner;
  caf::scoped_actor doomed{here.system};
  const auto old = caf::actor_cast<shipper>(doomed);
  app.on(ship, hive::to_actor(here.system, ship, old));
  app.start();
  std::vector<hive::handle<receipt>> tasks;
  std::vector<caf::response_promise> held;
  for (const char* item : {"a book", "a pen", "a lamp"}) {
    tasks.push_back(app.submit(ship, {item}));
    doomed->receive([&](const parcel&) { return held.emplace_back(doomed->make_response_promise()); });
  }
  doomed->cleanup(caf::exit_reason::kill, nullptr);

  caf::scoped_actor successor{here.system};
  const auto worker = caf::actor_cast<shipper>(successor);
  app.on(ship, hive::to_actor(here.system, ship, worker));
  for (std::size_t i = 0; i < tasks.size(); ++i) {
    receipt answer;
    successor->receive([&](const parcel& given) {
      answer.tracking = given.item;
      return held.emplace_back(successor->make_response_promise());
    });
    successor->receive([](const parcel&) { FAIL("a retry has not come alone"); }, caf::after(100ms) >> [] {});
    held.back().deliver(answer);
  }
  CHECK(tasks[0].result(1min).tracking == "a book");
  CHECK(tasks[1].result(1min).tracking == "a pen");
  CHECK(tasks[2].result(1min).tracking == "a lamp");
}

TEST_CASE("a dropped response promise fails its attempt") {
  scene here;
  const auto worker = here.system.spawn([](shipper::pointer self) -> shipper::behavior_type {
    return {[=](const parcel&) { return self->make_response_promise<receipt>(); }};
  });
  here.owner->on(ship, hive::to_actor(here.system, ship, worker));
  here.owner->start();
  const auto task = here.owner->submit(ship, {"a book"}, {.max_attempts = 1});
  CHECK_THROWS_WITH(task.result(1min), Catch::Contains("dropped its response promise"));
  CHECK_FALSE(here.owner->worker_error().has_value());
}

TEST_CASE("a task that an actor has delegated to an ended one counts as begun") {
  scene here;
  const auto ended = here.system.spawn(shipping);
  caf::anon_send_exit(ended, caf::exit_reason::kill);
  caf::scoped_actor { here.system } -> wait_for(ended);
  const auto worker = here.system.spawn([ended](shipper::pointer self) -> shipper::behavior_type {
    return {[=](const parcel& given) { return self->delegate(ended, given); }};
  });
  here.owner->on(ship, hive::to_actor(here.system, ship, worker));
  here.owner->start();
  CHECK_THROWS_AS(here.owner->submit(ship, {"a book"}).result(1min), hive::failure);
}

TEST_CASE("waits and subscriptions end with an error when the node has lost its data") {
  std::optional<hive::test_node> node{std::in_place, hive::test_node_options{.skip_time = false}};
  auto options = node->options();
  const std::string address = options.endpoint;
  hive::test::tcp_relay relay{port_of(*node)};
  options.endpoint = "127.0.0.1:" + std::to_string(relay.port());
  small_config config;
  caf::actor_system system{config};
  hive::app app{"shop", options};
  caf::scoped_actor self{system};
  caf::scoped_actor listener{system};
  hive::broadcast(system, app, {"task.created"}, {listener});
  const auto submitted = app.submit(ship, {"a book"});
  const auto open = self->request(hive::spawn_client(system, app, ship), 1min, parcel{"a pen"});
  next<hive::event>(listener);
  next<hive::event>(listener);
  app.submit(ping);  // the answer to the request's creation has come before this one
  next<hive::event>(listener);

  relay.hold_answers(true);
  node.emplace(hive::test_node_options{.skip_time = false, .arguments = {"--listen", address}});
  hive::app other{"other", node->options()};
  other.on(ship, [](const parcel& given) { return receipt{given.item}; });
  other.start();
  for (int i = 0; i < 2; ++i) other.run(ship, {"a stranger's"});
  relay.hold_answers(false);

  CHECK((error_of(open) == errc::not_found));
  CHECK_THROWS_WITH(submitted.result(1min), Catch::Contains("has given its id to another task"));
  CHECK_THAT(next<hive::subscription_ended>(listener).why.message, Catch::Contains("has lost event"));
}

TEST_CASE("an actor system with idle workers can end before the app, which warns of that order") {
  log_lines log;
  const hive::test_node node{{.skip_time = false}};
  hive::app app{"shop", node.options()};
  const auto delayed = hive::task_options{.delay = 1h, .idempotency_key = "open"};
  app.on(ping, [] {});
  {
    small_config config;
    caf::actor_system system{config};
    const auto worker = system.spawn(shipping);
    const auto listener = system.spawn([]() -> caf::behavior { return {[](const hive::event&) {}}; });
    app.on(ship, hive::to_actor(system, ship, worker));
    CHECK(log.has("older than the actor system"));
    app.start();
    hive::broadcast(system, app, {"task.*"}, std::vector{listener});
    const auto client = hive::spawn_client(system, app, ship);
    caf::anon_send(client, parcel{"a lamp"}, delayed);
    caf::scoped_actor self{system};
    CHECK(answer_of<receipt>(self->request(client, 1min, parcel{"a book"})).tracking == "a book 0");
  }
  const auto open = app.submit(ship, {"a lamp"}, delayed);
  open.cancel();
  CHECK_THROWS_AS(open.result(1min), hive::failure);
  app.run(ping);
}

TEST_CASE("the task, worker and plan operations are typed actors") {
  namespace v1 = hive::v1;
  scene here;
  auto& system = here.system;
  auto& app = *here.owner;
  caf::scoped_actor self{system};
  const auto cluster = hive::spawn_operations(system, app);
  const auto ask = [&]<class Response>(Response, const auto& actor, const auto& request) {
    return answer_of<Response>(self->request(actor, 1min, request));
  };

  hive::v1::CreateTasksRequest create;
  create.add_specs()->set_type("report");
  std::uint64_t id = 0;
  self->request(cluster.tasks, 1min, create)
      .receive([&](const hive::v1::CreateTasksResponse& created) { id = created.items(0).task_id(); },
               [](caf::error& why) { throw hive::call_error{hive::to_error(why)}; });

  v1::UpdateTaskStatusesRequest update;
  update.add_updates()->set_task_id(id);
  update.mutable_updates(0)->set_state(v1::TASK_STATE_RUNNING);
  CHECK(ask(v1::UpdateTaskStatusesResponse{}, cluster.tasks, update).items(0).state() == v1::TASK_STATE_RUNNING);
  v1::GetTasksRequest get;
  get.add_task_ids(id);
  CHECK_FALSE(ask(v1::GetTasksResponse{}, cluster.tasks, get).items(0).task().spec().idempotency_key().empty());
  CHECK(ask(v1::ListTasksResponse{}, cluster.tasks, v1::ListTasksRequest{}).tasks_size() == 1);

  v1::RegisterWorkerRequest join;
  join.mutable_spec()->set_name("w1");
  join.mutable_spec()->set_slots(1);
  v1::HeartbeatRequest beat;
  beat.set_worker_id(ask(v1::RegisterWorkerResponse{}, cluster.workers, join).worker().id());
  CHECK(ask(v1::HeartbeatResponse{}, cluster.workers, beat).state() == v1::WORKER_STATE_ACTIVE);
  CHECK(ask(v1::ListWorkersResponse{}, cluster.workers, v1::ListWorkersRequest{}).workers_size() == 1);

  v1::CreatePlanRequest submit;
  submit.mutable_document()->set_name("nightly");
  auto& step = *submit.mutable_document()->add_steps();
  step.set_name("first");
  step.mutable_task()->set_type("report");
  v1::GetPlanStatusRequest status;
  status.set_plan_id(ask(v1::CreatePlanResponse{}, cluster.plans, submit).plan_id());
  CHECK(ask(v1::GetPlanStatusResponse{}, cluster.plans, status).plan().spec().name() == "nightly");
  v1::GetNextStepRequest next_step;
  next_step.set_plan_id(status.plan_id());
  CHECK(ask(v1::GetNextStepResponse{}, cluster.plans, next_step).step().name() == "first");

  status.set_plan_id(status.plan_id() + 1'000);
  CHECK((error_of<v1::GetPlanStatusResponse>(self->request(cluster.plans, 1min, status)) == errc::not_found));
}

TEST_CASE("an operation outlasts a lost connection, and counts against the bound meanwhile") {
  namespace v1 = hive::v1;
  const hive::test_node node{{.skip_time = false}};
  auto options = node.options();
  hive::test::tcp_relay relay{port_of(node)};
  options.endpoint = "127.0.0.1:" + std::to_string(relay.port());
  options.requests_max = 1;
  hive::app app{"shop", options};
  small_config config;
  caf::actor_system system{config};
  caf::scoped_actor self{system};
  const auto tasks = hive::spawn_operations(system, app).tasks;
  const auto list = [&] { return self->request(tasks, 1min, v1::ListTasksRequest{}); };
  answer_of<v1::ListTasksResponse>(list());

  relay.swallow_answers();
  v1::CreateTasksRequest create;
  create.add_specs()->set_type("report");
  const auto open = self->request(tasks, 1min, create);
  CHECK((error_of<v1::ListTasksResponse>(list()) == errc::resource_exhausted));
  relay.cut();
  CHECK(answer_of<v1::CreateTasksResponse>(open).items(0).task_id() != 0);
  CHECK(answer_of<v1::ListTasksResponse>(list()).tasks_size() == 1);
}

}  // namespace
}  // namespace actors_test
