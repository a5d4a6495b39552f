#include "apps/hived/outgoing/founding_record.hpp"

#include <array>
#include <cstddef>
#include <ctime>
#include <iostream>
#include <memory>

#include <curl/curl.h>
#include <nlohmann/json.hpp>

#include "base/environment.hpp"
#include "base/small_file.hpp"
#include "base/text.hpp"

namespace hive::outgoing {
namespace {

constexpr std::size_t api_answer_bytes_max = 4UL << 20U;
constexpr long api_timeout_ms = 10'000;

std::string account_file(const char* name) {
  return std::string{"/var/run/secrets/kubernetes.io/serviceaccount/"} + name;
}

std::size_t append_api_answer(char* data, std::size_t, std::size_t size, void* target) {
  auto& body = *static_cast<std::string*>(target);
  if (body.size() + size > api_answer_bytes_max) return 0;
  body.append(data, size);
  return size;
}

/// Gets the object, or applies a merge patch to it.
result<nlohmann::json> call_kubernetes(const std::string& url, const char* patch = nullptr) {
  const auto token = read_small_file(account_file("token"));  // Kubernetes replaces it while the pod runs
  if (!token) return token.failure();
  const std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> headers(
      curl_slist_append(nullptr, "Content-Type: application/merge-patch+json"), curl_slist_free_all);
  std::string body;
  std::array<char, CURL_ERROR_SIZE> problem{};
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy(curl_easy_init(), curl_easy_cleanup);
  if (!easy) return error{errc::unavailable, "libcurl could not start the request", {}};
  const auto set = [&easy](CURLoption option, auto value) { curl_easy_setopt(easy.get(), option, value); };
  set(CURLOPT_URL, url.c_str());
  set(CURLOPT_PROXY, "");
  set(CURLOPT_CAINFO, account_file("ca.crt").c_str());
  set(CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
  set(CURLOPT_XOAUTH2_BEARER, std::string{trim(*token)}.c_str());
  set(CURLOPT_USERAGENT, "hived");
  set(CURLOPT_TIMEOUT_MS, api_timeout_ms);
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_WRITEFUNCTION, append_api_answer);
  set(CURLOPT_WRITEDATA, static_cast<void*>(&body));
  set(CURLOPT_ERRORBUFFER, problem.data());
  if (patch != nullptr) {
    set(CURLOPT_CUSTOMREQUEST, "PATCH");
    set(CURLOPT_HTTPHEADER, headers.get());
    set(CURLOPT_POSTFIELDS, patch);
  }
  if (const CURLcode code = curl_easy_perform(easy.get()); code != CURLE_OK)
    return error{errc::unavailable, url + ": " + (problem[0] != '\0' ? problem.data() : curl_easy_strerror(code)), {}};
  long status = 0;
  curl_easy_getinfo(easy.get(), CURLINFO_RESPONSE_CODE, &status);
  auto answer = nlohmann::json::parse(body, nullptr, /*allow_exceptions=*/false);
  if (status != 200 || !answer.is_object())
    return error{errc::unavailable, url + " answered with status " + std::to_string(status), {}};
  return answer;
}

result<void> record_if_ready(const std::string& nodes_url, const std::string& record_url) {
  const auto nodes = call_kubernetes(nodes_url);
  if (!nodes) return nodes.failure();
  if (nodes->value(nlohmann::json::json_pointer{"/status/readyReplicas"}, 0) == 0)
    return error{errc::unavailable, "no node is ready yet", {}};
  const auto patched = call_kubernetes(record_url, R"({"data":{"HIVE_CLUSTER_PEERS":""}})");
  return patched ? result<void>{} : patched.failure();
}

}  // namespace

result<void> record_founding(const std::string& release, const sigset_t& stop_signals) {
  std::string host{variable_text("KUBERNETES_SERVICE_HOST")};
  if (host.empty()) return error{errc::failed_precondition, "this works only in a Kubernetes pod", "--record-founding"};
  if (host.find(':') != std::string::npos) host = "[" + host + "]";
  const auto own_namespace = read_small_file(account_file("namespace"));
  if (!own_namespace) return own_namespace.failure();
  const std::string server = "https://" + host + ":" + std::string{variable_text("KUBERNETES_SERVICE_PORT")};
  const std::string scope = "/v1/namespaces/" + std::string{trim(*own_namespace)};
  const std::string nodes_url = server + "/apis/apps" + scope + "/statefulsets/" + release;
  const std::string record_url = server + "/api" + scope + "/configmaps/" + release + "-founded";
  curl_global_init(CURL_GLOBAL_DEFAULT);
  constexpr timespec pause{1, 0};
  for (std::string printed; true;) {
    const auto recorded = record_if_ready(nodes_url, record_url);
    if (recorded) return {};
    if (recorded.failure().message != printed) std::cerr << "hived: waiting: " << recorded.failure().message << '\n';
    printed = recorded.failure().message;
    if (::sigtimedwait(&stop_signals, nullptr, &pause) > 0)
      return error{errc::unavailable, "stopped before the founding was recorded", {}};
  }
}

}  // namespace hive::outgoing
