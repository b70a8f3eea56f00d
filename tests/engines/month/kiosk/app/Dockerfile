FROM kiosk-base
COPY kiosk.py /
EXPOSE 80
CMD ["python3", "/kiosk.py"]
