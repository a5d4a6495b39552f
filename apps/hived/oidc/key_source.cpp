#include "apps/hived/oidc/key_source.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>

#include <curl/curl.h>

#include "apps/hived/outgoing/trust.hpp"
#include "base/text.hpp"
#include "config/config.hpp"

namespace hive::oidc {
namespace {

constexpr std::size_t text_bytes_max = 1UL << 20U;
constexpr long download_timeout_ms = 5'000;
constexpr int stop_check_ms = 50;

/// Empty if the URL is malformed or lacks the part. libcurl parses it, so that it is the host that libcurl will use.
std::string url_part(const std::string& url, CURLUPart which) {
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), curl_url_cleanup);
  char* part = nullptr;
  if (!parsed || curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK ||
      curl_url_get(parsed.get(), which, &part, 0) != CURLUE_OK)
    return {};
  const std::unique_ptr<char, decltype(&curl_free)> owned(part, curl_free);
  return part;
}

/// The header line that shows the token of the file; empty without a file.
result<std::string> read_authorization(const std::string& token_file) {
  if (token_file.empty()) return std::string{};
  const auto text = read_small_file(token_file);
  if (!text) return error{errc::unavailable, text.failure().message, "keys_token_file"};
  const std::string token(trim(*text));
  if (token.empty() || !std::all_of(token.begin(), token.end(), [](char one) { return one > ' ' && one <= '~'; }))
    return error{errc::unavailable, token_file + " must hold one token on one line", "keys_token_file"};
  return "Authorization: Bearer " + token;
}

std::size_t append_body(char* data, std::size_t, std::size_t size, void* target) {
  auto& body = *static_cast<std::string*>(target);
  if (body.size() + size > text_bytes_max) return 0;
  body.append(data, size);
  return size;
}

/// curl_easy_perform(), except that `stop` ends it.
CURLcode perform(CURL* easy, const std::stop_token& stop) {
  const std::unique_ptr<CURLM, decltype(&curl_multi_cleanup)> multi(curl_multi_init(), curl_multi_cleanup);
  if (!multi || curl_multi_add_handle(multi.get(), easy) != CURLM_OK) return CURLE_OUT_OF_MEMORY;
  int count = 0;
  while (!stop.stop_requested() && curl_multi_perform(multi.get(), &count) == CURLM_OK && count > 0)
    curl_multi_poll(multi.get(), nullptr, 0, stop_check_ms, nullptr);
  const CURLMsg* const done = curl_multi_info_read(multi.get(), &count);
  const CURLcode code = done != nullptr ? done->data.result : CURLE_ABORTED_BY_CALLBACK;
  curl_multi_remove_handle(multi.get(), easy);
  return code;
}

result<std::string> download(const key_source& source, const std::stop_token& stop) {
  // Kubernetes replaces both files while a pod runs.
  const auto trusted = outgoing::read_trusted_certificates(source.ca_file, "ca_file");
  if (!trusted) return trusted.failure();
  const auto authorization = read_authorization(source.token_file);
  if (!authorization) return authorization.failure();
  const std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> headers(
      authorization->empty() ? nullptr : curl_slist_append(nullptr, authorization->c_str()), curl_slist_free_all);
  std::string body;
  std::array<char, CURL_ERROR_SIZE> problem{};
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy(curl_easy_init(), curl_easy_cleanup);
  if (!easy) return error{errc::unavailable, "libcurl could not start the request", {}};
  const auto set = [&easy](CURLoption option, auto value) { curl_easy_setopt(easy.get(), option, value); };
  set(CURLOPT_URL, source.url.c_str());
  set(CURLOPT_PROTOCOLS_STR, "http,https");
  set(CURLOPT_PROXY, source.proxy.c_str());
  set(CURLOPT_NOPROXY, "");
  set(CURLOPT_USERAGENT, "hived");
  set(CURLOPT_HTTPHEADER, headers.get());
  set(CURLOPT_TIMEOUT_MS, download_timeout_ms);
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_QUICK_EXIT, 1L);  // do not wait for a slow name lookup
  set(CURLOPT_WRITEFUNCTION, append_body);
  set(CURLOPT_WRITEDATA, static_cast<void*>(&body));
  set(CURLOPT_ERRORBUFFER, problem.data());
  outgoing::set_trust(easy.get(), *trusted, outgoing::find_ca_bundle());
  const CURLcode code = perform(easy.get(), stop);
  if (code == CURLE_WRITE_ERROR) return error{errc::unavailable, "the response is larger than 1 MiB", {}};
  if (code != CURLE_OK)
    return error{errc::unavailable, problem[0] != '\0' ? problem.data() : curl_easy_strerror(code), {}};
  long status = 0;
  curl_easy_getinfo(easy.get(), CURLINFO_RESPONSE_CODE, &status);
  if (status != 200) return error{errc::unavailable, "keys_url answered with status " + std::to_string(status), {}};
  return body;
}

}  // namespace

result<void> check_key_source(const key_source& source) {
  const auto invalid = [](const char* key, const char* message) { return error{errc::invalid_argument, message, key}; };
  if (source.file.empty() == source.url.empty()) return invalid("keys_url", "set either keys_url or keys_file");
  if (source.url.empty()) {
    if (source.ca_file.empty() && source.token_file.empty() && source.proxy.empty()) return {};
    return invalid("keys_file", "ca_file, keys_token_file and proxy apply only to keys_url");
  }
  const std::string scheme = url_part(source.url, CURLUPART_SCHEME);
  const std::string host(trim(url_part(source.url, CURLUPART_HOST), "[]"));
  if (scheme != "https" && !(scheme == "http" && config::is_loopback(host) && source.proxy.empty()))
    return invalid("keys_url", "keys_url must be an https:// URL; http:// works only on loopback and without a proxy");
  if (!source.proxy.empty() && !source.proxy.starts_with("http://") && !source.proxy.starts_with("https://"))
    return invalid("proxy", "proxy must begin with http:// or https://");
  if (const auto trusted = outgoing::read_trusted_certificates(source.ca_file, "ca_file"); !trusted)
    return trusted.failure();
  const auto authorization = read_authorization(source.token_file);
  return authorization ? result<void>{} : authorization.failure();
}

result<std::string> read_key_source(const key_source& source, const std::stop_token& stop) {
  static const CURLcode begun = curl_global_init(CURL_GLOBAL_DEFAULT);
  static_cast<void>(begun);
  return source.url.empty() ? read_small_file(source.file) : download(source, stop);
}

}  // namespace hive::oidc
