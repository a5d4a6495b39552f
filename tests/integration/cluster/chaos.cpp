#include "tests/integration/cluster/chaos.hpp"

#include <algorithm>
#include <fstream>
#include <sstream>
#include <stdexcept>

#include <nlohmann/json.hpp>

namespace hive::test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t node_count = 3;
constexpr auto recovery = 90s;  // generous: the machine may be busy with other tests
constexpr std::size_t progress = 20;
constexpr const char* disk_size = "2g";  // of memory, should it be used
constexpr std::uintmax_t room_left = 64UL * 1024;
constexpr std::size_t large_payload = 200'000;
constexpr std::size_t large_tasks_max = 200;
const std::vector<std::string> worker_names{"w1", "w2"};
constexpr unsigned worker_slots = 8;

const std::map<fault_kind, std::string> names{
    {fault_kind::kill_one, "kill -9"},
    {fault_kind::stop_one, "SIGSTOP"},
    {fault_kind::link_down, "link down"},
    {fault_kind::one_way, "one way blocked"},
    {fault_kind::slow_link, "slow link"},
    {fault_kind::kill_all, "kill -9 of all"},
    {fault_kind::transfer, "planned transfer"},
    {fault_kind::rolling_restart, "rolling restart"},
    {fault_kind::replace, "wiped and replaced"},
    {fault_kind::full_disk, "disk full"},
    {fault_kind::stray_file, "stray file"},
    {fault_kind::slow_disk, "slow or hung disk"},
    {fault_kind::empty_folder, "folder emptied"},
    {fault_kind::old_folder, "folder put back"},
    {fault_kind::clock_jump, "clock jump"},
    {fault_kind::kill_worker, "kill -9 of a worker"},
    {fault_kind::isolate, "isolated with subscribers"},
};

struct clock_error {
  std::chrono::milliseconds by;
  bool is_everywhere;  // as when the machines' time server is wrong
};
/// By variant. Certificates are valid from five minutes before they are made.
const std::vector<clock_error> clock_errors{{50ms, false},  {1h, false},   {24h, false},
                                            {-4min, false}, {-4min, true}, {30 * 24h, true}};

/// What hived says each time it cannot write.
std::size_t full_disk_lines(const process& hived) {
  const auto text = hived.output();
  std::size_t count = 0;
  for (auto at = text.find("the disk is full"); at != std::string::npos; at = text.find("the disk is full", at + 1))
    ++count;
  return count;
}

void pass_time(std::chrono::steady_clock::duration time) {
  const auto until = std::chrono::steady_clock::now() + time;
  eventually([&] { return std::chrono::steady_clock::now() >= until; }, recovery);
}

}  // namespace

std::string to_string(fault_kind kind) { return names.at(kind); }

fault draw_fault(fault_kind kind, std::mt19937& random) {
  const auto pick = [&random](int from, int to) { return std::uniform_int_distribution<int>{from, to}(random); };
  fault made;
  made.kind = kind;
  made.hits_leader = pick(0, 1) == 0;
  made.victim = static_cast<std::size_t>(pick(0, node_count - 1));
  made.variant = static_cast<unsigned>(pick(0, 5));
  made.is_long = pick(0, 1) == 0;
  made.duration = std::chrono::milliseconds(pick(10, 2'000));
  made.is_settled = pick(0, 1) == 0;
  return made;
}

std::string describe(const fault& of) {
  std::ostringstream text;
  text << to_string(of.kind) << ", " << (of.hits_leader ? "leader" : "node " + std::to_string(of.victim))
       << ", variant " << of.variant << ", " << (of.is_long ? "long" : std::to_string(of.duration.count()) + " ms")
       << (of.is_settled ? ", then settled" : "");
  return text.str();
}

chaos::chaos() : has_disks_(can_mount()) {
  // A space more than nodes: where a lost one is replaced.
  spaces_.emplace(node_count + 1, will_);
  will_.add("rm -rf " + clock_folder_.path().string());
  for (std::size_t i = 0; i < node_count + 1; ++i) {
    const auto folder = clock_folder_.path() / std::to_string(i);
    std::filesystem::create_directory(folder);
    clocks_.emplace_back(folder);
    slow_disks_.emplace_back(folder);
  }
  const auto prepare = [this](std::size_t i, const std::filesystem::path& folder) {
    if (has_disks_ && !disks_[i].mount(folder, disk_size, will_)) throw std::runtime_error("cannot mount a disk");
  };
  cluster_.emplace(node_count, std::vector<std::string>{}, prepare, make_network());
  // For one that is interrupted.
  const auto certificate = std::filesystem::path(issued_.files("me").certificate);
  will_.add("rm -rf --one-file-system " + certificate.parent_path().parent_path().string());
  will_.add("rm -rf --one-file-system " + cluster_->folder().string());
  for (std::size_t i = 0; i < node_count; ++i) {
    nodes_.push_back(i);
    space_[i] = i;
  }
  free_space_ = node_count;
  next_id_ = node_count + 1;
  for (std::size_t i = 0; i < worker_names.size(); ++i) workers_.push_back(start_worker(i));
  load_.emplace(*cluster_);
  limits_.emplace(*cluster_);
  functions_.emplace(*cluster_);
  messages_.emplace(*cluster_);  // the load above starts its workers too
  expect_progress("at the start");
}

chaos::~chaos() = default;

process chaos::start_worker(std::size_t which) {
  auto started = cluster_->start_worker(worker_names.at(which), worker_slots, limit_load::worker_pools());
  // They live in no namespace that ends them. By then the number may be another process's.
  const auto pid = std::to_string(started.pid());
  will_.add("if grep -q hive_test_worker /proc/" + pid + "/cmdline; then kill -9 " + pid + "; fi");
  return started;
}

std::vector<std::string> chaos::prefix(std::size_t space) const {
  auto made = spaces_->is_usable() ? spaces_->prefix(space) : std::vector<std::string>{};
  made.emplace_back("/usr/bin/env");
  for (const auto& variable : clocks_.at(space).environment()) made.push_back(variable);
  for (const auto& variable : slow_disks_.at(space).environment()) made.push_back(variable);
  return made;
}

cluster_network chaos::make_network() {
  cluster_network made;
  if (spaces_->is_usable()) {
    made = network_of(*spaces_, issued_, node_count);
  } else {
    issued_.tls({"issue", "node", "nodes", "--host", "127.0.0.1", "--host", "localhost"});
    issued_.tls({"issue", "client,worker,operator", "me"});
    made.settings = issued_.node_settings("nodes");
    made.client = issued_.client_settings("me", "");
    made.environment = issued_.environment("me", "");
    made.environment.erase(made.environment.begin());  // the endpoint
  }
  made.prefixes.clear();
  for (std::size_t i = 0; i < node_count; ++i) made.prefixes.push_back(prefix(i));
  return made;
}

std::vector<fault_kind> chaos::kinds() const {
  std::vector<fault_kind> made{fault_kind::kill_one,     fault_kind::stop_one,        fault_kind::kill_all,
                               fault_kind::transfer,     fault_kind::rolling_restart, fault_kind::replace,
                               fault_kind::empty_folder, fault_kind::old_folder,      fault_kind::clock_jump,
                               fault_kind::kill_worker};
  if (spaces_->is_usable()) made.insert(made.end(), {fault_kind::link_down, fault_kind::one_way, fault_kind::isolate});
  if (spaces_->can_be_slow()) made.push_back(fault_kind::slow_link);
  if (has_disks_) made.insert(made.end(), {fault_kind::full_disk, fault_kind::stray_file});
  made.push_back(fault_kind::slow_disk);
  return made;
}

void chaos::expect(bool is_right, const std::string& complaint) {
  if (!is_right) throw std::runtime_error(complaint + "\n" + logs());
}

void chaos::expect_progress(const std::string& when) {
  expect(load_->wait_for_more(progress, recovery), "the cluster does not go on " + when);
}

void chaos::endure(const fault& what) {
  if (what.is_long) {
    expect_progress("during " + describe(what));
    return;
  }
  pass_time(what.duration);
}

std::size_t chaos::victim_of(const fault& what) {
  return what.hits_leader ? cluster_->wait_leader(recovery) : nodes_.at(what.victim);
}

void chaos::strike(const fault& what) {
  const std::size_t victim = victim_of(what);
  switch (what.kind) {
    case fault_kind::kill_one:
      cluster_->kill(victim);
      endure(what);
      cluster_->start(victim);
      break;
    case fault_kind::stop_one:
      cluster_->pause(victim);
      endure(what);
      cluster_->resume(victim);
      break;
    case fault_kind::link_down:
      spaces_->set_link(space_[victim], "down");
      endure(what);
      spaces_->set_link(space_[victim], "up");
      break;
    case fault_kind::one_way:
      cut_one_way(what, victim);
      break;
    case fault_kind::isolate:
      isolate(victim);
      break;
    case fault_kind::slow_link: {
      const std::vector<std::string> rates{"64kbit", "128kbit", "256kbit", "512kbit", "1mbit", "2mbit"};
      spaces_->slow(space_[victim], rates.at(what.variant), "500ms");
      endure(what);
      spaces_->unslow(space_[victim]);
      break;
    }
    case fault_kind::kill_all:
      kill_all();
      break;
    case fault_kind::transfer:
      transfer(what);
      break;
    case fault_kind::rolling_restart:
      restart_in_turn();
      break;
    case fault_kind::replace:
      replace(victim);
      break;
    case fault_kind::full_disk:
      fill_disk(victim);
      break;
    case fault_kind::stray_file:
      add_stray_file(victim);
      break;
    case fault_kind::slow_disk:
      slow_down_disk(what, victim);
      break;
    case fault_kind::empty_folder:
      empty_folder(what, victim);
      break;
    case fault_kind::old_folder:
      put_back_folder(what, victim);
      break;
    case fault_kind::clock_jump:
      jump_clock(what, victim);
      break;
    case fault_kind::kill_worker:
      kill_workers(what);
      break;
  }
  expect_progress("after " + describe(what));
  if (what.is_settled) cluster_->wait_caught_up(nodes_, recovery);
}

std::vector<std::string> chaos::finish() {
  auto wrong = limits_->finish();  // these three first: they make events
  const auto of_functions = functions_->finish();
  wrong.insert(wrong.end(), of_functions.begin(), of_functions.end());
  const auto of_messages = messages_->finish();
  wrong.insert(wrong.end(), of_messages.begin(), of_messages.end());
  const auto others = load_->finish();
  wrong.insert(wrong.end(), others.begin(), others.end());
  for (auto& one : workers_) {
    if (!one.is_running()) wrong.emplace_back("a worker has ended, which nothing should make it do");
  }
  return wrong;
}

void chaos::cut_one_way(const fault& what, std::size_t victim) {
  std::vector<std::size_t> others;
  for (const std::size_t i : nodes_) {
    if (i != victim) others.push_back(i);
  }
  std::vector<std::pair<std::size_t, std::size_t>> cuts;  // from, to
  switch (what.variant % 3) {
    case 0:  // one does not hear it
      cuts.emplace_back(victim, others.front());
      break;
    case 1:  // nobody hears it
      for (const std::size_t i : others) cuts.emplace_back(victim, i);
      break;
    default:  // it hears nobody
      for (const std::size_t i : others) cuts.emplace_back(i, victim);
      break;
  }
  for (const auto& [from, to] : cuts) spaces_->block(space_[from], space_[to]);
  endure(what);
  for (const auto& [from, to] : cuts) spaces_->unblock(space_[from], space_[to]);
}

void chaos::isolate(std::size_t victim) {
  cluster_->wait_caught_up(nodes_, recovery);
  const temporary_folder outputs;
  auto environment = issued_.environment("me", cluster_->endpoint(victim));
  environment.emplace_back("HIVE_CLIENT_PREFER=any");
  const process native({program("hivectl"), "events", "tail", "--name", "chaos.*"}, outputs.path() / "native",
                       environment);
  const auto ports = nlohmann::json::parse(std::ifstream(cluster_->data_folder(victim) / "ports.json"));
  auto curl = spaces_->prefix(space_[victim]);  // the HTTP API listens on the loopback of that space
  curl.insert(curl.end(),
              {"curl", "-sSNf", "--insecure", "--retry", "90", "--retry-delay", "1", "-H", "Accept: text/event-stream",
               "https://127.0.0.1:" + ports.at("https").dump() + "/api/v1/events?name=chaos.*"});
  process http(curl, outputs.path() / "http");
  const auto has = [](const process& one, const char* text) { return one.output().find(text) != std::string::npos; };
  const auto do_both_listen = [&] {
    ctl({"events", "publish", "chaos.began"});
    return has(native, "chaos.began") && has(http, "chaos.began");
  };
  expect(eventually(do_both_listen, recovery), "a subscriber hears nothing: " + native.output() + http.output());

  const auto set_routes = [&](auto change) {
    for (const std::size_t i : nodes_) {
      if (i == victim) continue;
      std::invoke(change, *spaces_, space_[victim], space_[i]);
      std::invoke(change, *spaces_, space_[i], space_[victim]);
    }
  };
  set_routes(&network_spaces::block);
  expect_progress("without an isolated member");
  ctl({"events", "publish", "chaos.isolated"});
  expect(eventually([&] { return has(native, "chaos.isolated"); }, recovery),
         "a subscriber stays at an isolated member");
  expect(eventually([&] { return !http.is_running(); }, recovery), "an isolated member keeps its event stream open");
  expect(!has(http, "event: end"), "an isolated member ends its event stream for good");
  set_routes(&network_spaces::unblock);
}

void chaos::kill_all() {
  for (const std::size_t i : nodes_) cluster_->kill(i);
  for (const std::size_t i : nodes_) cluster_->start(i);
}

void chaos::ctl(std::vector<std::string> arguments) {
  std::string text = "hivectl";
  for (const auto& one : arguments) text += " " + one;
  const auto done = cluster_->ctl(std::move(arguments));
  expect(done.status == 0, text + " failed: " + done.output);
}

void chaos::transfer(const fault& what) {
  cluster_->wait_caught_up(nodes_, recovery);  // it is planned
  const std::size_t leader = cluster_->wait_leader(recovery);
  std::size_t heir = nodes_.at(what.victim);
  if (heir == leader) heir = nodes_.at((what.victim + 1) % node_count);
  ctl({"cluster", "transfer", std::to_string(cluster_->node_id(heir))});
}

void chaos::restart_in_turn() {
  for (const std::size_t i : std::vector<std::size_t>{nodes_}) {
    cluster_->wait_caught_up(nodes_, recovery);
    const int status = cluster_->stop(i, recovery);
    expect(status == 0, "a node does not stop in good order: " + std::to_string(status));
    cluster_->start(i);
  }
}

void chaos::replace(std::size_t lost) {
  cluster_->wait_caught_up(nodes_, recovery);  // or what is lost may have been a majority's only copy
  cluster_->kill(lost);
  cluster_->wipe(lost);
  const auto id = next_id_++;
  const std::size_t added = spaces_->is_usable()
                                ? cluster_->add_waiting_at(id, spaces_->host(free_space_), prefix(free_space_))
                                : cluster_->add_waiting(id, prefix(free_space_));
  ctl({"cluster", "add", std::to_string(id), cluster_->endpoint(added), "--for", "50s"});
  ctl({"cluster", "remove", std::to_string(cluster_->node_id(lost))});
  space_[added] = free_space_;
  free_space_ = space_[lost];
  std::replace(nodes_.begin(), nodes_.end(), lost, added);
}

/// By every other node, or who leads next would not know.
void chaos::await_refusal(std::size_t lost, const std::string& why) {
  const auto is_refused_by = [&](std::size_t i) {
    const auto told = cluster_->status(i);
    if (!told) return false;
    return std::any_of(told->members().begin(), told->members().end(), [&](const auto& one) {
      return one.node_id() == cluster_->node_id(lost) && one.refusal().find(why) != std::string::npos;
    });
  };
  for (const std::size_t i : nodes_) {
    if (i != lost) expect(eventually([&] { return is_refused_by(i); }, recovery), "a lost folder is not found out");
  }
}

/// It runs, with an empty folder.
void chaos::take_in_again(std::size_t lost) {
  await_refusal(lost, "not the one that the cluster knows");
  ctl({"cluster", "replace", std::to_string(cluster_->node_id(lost)), "--for", "50s"});
}

void chaos::empty_folder(const fault& what, std::size_t victim) {
  cluster_->kill(victim);
  cluster_->wipe(victim);
  cluster_->start(victim);
  endure(what);
  take_in_again(victim);
}

void chaos::put_back_folder(const fault& what, std::size_t victim) {
  const auto image = cluster_->folder() / "image";
  const auto folder = cluster_->data_folder(victim);
  const auto copy = [](const std::filesystem::path& from, const std::filesystem::path& to) {
    std::filesystem::copy(from, to, std::filesystem::copy_options::recursive);
  };
  cluster_->kill(victim);
  std::filesystem::create_directories(image);
  copy(folder, image);
  cluster_->start(victim);
  // So that it acknowledges what the copy lacks, and others hear of it.
  cluster_->wait_caught_up(nodes_, recovery);
  expect_progress("before a folder is put back");
  cluster_->wait_caught_up(nodes_, recovery);
  cluster_->kill(victim);
  cluster_->wipe(victim);
  copy(image, folder);
  std::filesystem::remove_all(image);
  cluster_->start(victim);
  await_refusal(victim, "older than what it acknowledged");
  endure(what);
  cluster_->kill(victim);
  cluster_->wipe(victim);
  cluster_->start(victim);
  take_in_again(victim);
}

void chaos::jump_clock(const fault& what, std::size_t victim) {
  const auto& wrong = clock_errors.at(what.variant);
  const auto set = [&](std::chrono::milliseconds by) {
    for (const std::size_t i : nodes_) {
      if (wrong.is_everywhere || i == victim) clocks_.at(space_[i]).shift(by);
    }
  };
  set(wrong.by);
  endure(what);
  set(0ms);
}

void chaos::kill_workers(const fault& what) {
  // One of them, or all.
  const std::size_t one = what.variant % (workers_.size() + 1);
  const auto is_hit = [&](std::size_t i) { return i == one || one == workers_.size(); };
  for (std::size_t i = 0; i < workers_.size(); ++i) {
    if (!is_hit(i)) continue;
    limits_->note_killed(workers_[i].pid());
    workers_[i].kill();
  }
  endure(what);
  for (std::size_t i = 0; i < workers_.size(); ++i) {
    if (is_hit(i)) workers_[i] = start_worker(i);
  }
}

void chaos::add_stray_file(std::size_t victim) {
  // With less data, the rest of the disk would still be enough.
  for (int i = 0; !has_large_history_ && i < 50; ++i)
    expect(load_->create_large(large_payload), "the cluster does not take a large task");
  has_large_history_ = true;
  cluster_->wait_caught_up(nodes_, recovery);
  disks_.at(victim).fill(4U << 20U);
  pass_time(6s);  // a node needs three seconds to believe a shortage
  expect_progress("with a stray file on one node");
  disks_.at(victim).resize(disk_size);
  for (const std::size_t i : nodes_) {
    expect(cluster_->hived(i).output().find("the tables have reached") == std::string::npos,
           "one member's disk has made the cluster purge");
  }
}

void chaos::slow_down_disk(const fault& what, std::size_t victim) {
  const std::vector<std::chrono::milliseconds> delays{50ms, 150ms, 400ms, 1s, 24h, 24h};
  const auto begin = std::chrono::steady_clock::now();
  slow_disks_.at(space_[victim]).delay(delays.at(what.variant));
  endure(what);
  slow_disks_.at(space_[victim]).delay(0ms);
  // The member may still count as slow, and its handover would refuse the next fault's changes of the cluster.
  if (std::chrono::steady_clock::now() - begin > 6s) pass_time(9s);
}

void chaos::fill_disk(std::size_t victim) {
  cluster_->wait_caught_up(nodes_, recovery);
  const auto& disk = disks_.at(victim);
  const auto lines = full_disk_lines(cluster_->hived(victim));
  disk.fill(room_left);
  std::size_t created = 0;
  while (full_disk_lines(cluster_->hived(victim)) == lines) {
    expect(created < large_tasks_max, "a node does not say that its disk is full");
    expect(load_->create_large(large_payload), "the cluster does not go on with a full disk on one node");
    ++created;
  }
  expect_progress("with a full disk on one node");
  disk.resize(disk_size);
  cluster_->wait_caught_up(nodes_, recovery);
}

}  // namespace hive::test
